export const urls = ["http://127.0.0.1:7001", "http://127.0.0.1:7002", "http://127.0.0.1:7003"];
export const prefix = "kitchen/";
const PAGE_SIZE = 20;
const [button, list, status] = document.querySelectorAll("button, ul, output");
let current;

/** `listBefore(end, count)` returns pairs of key and text, the newest first. */
export function openRoom(listBefore) {
  const texts = (current = new Map()); // a deleted message stays, as undefined
  let oldest; // of the listed keys; "" at the start of the history

  function draw() {
    if (texts !== current || oldest === undefined) return;
    const keys = [...texts.keys()].filter((key) => key >= oldest && texts.get(key) !== undefined);
    const item = (key) =>
      Object.assign(document.createElement("li"), { textContent: texts.get(key) });
    list.replaceChildren(...keys.sort().map(item));
  }

  async function loadOlder() {
    button.disabled = true;
    try {
      const page = await listBefore(oldest, PAGE_SIZE);
      for (const [key, text] of page) if (!texts.has(key)) texts.set(key, text);
      oldest = page.at(-1)?.[0] ?? "";
      status.value = "";
    } catch (error) {
      status.value = `${error.message}. Try again.`;
    }
    button.disabled = oldest === "";
    draw();
  }

  return {
    ready() {
      if (oldest !== undefined) return; // already listed
      button.onclick = loadOlder;
      loadOlder();
    },
    change(key, text) {
      texts.set(key, text);
      draw();
    },
  };
}
