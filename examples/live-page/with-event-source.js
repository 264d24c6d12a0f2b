import { openRoom, prefix, urls } from "./room.js";

let node = 0;
const textOf = ({ value }) => (value === undefined ? undefined : JSON.parse(value));

async function listBefore(end, limit, cursor) {
  const query = new URLSearchParams({ prefix, limit, reverse: 1, values: 1 });
  if (end) query.set("end", end);
  if (cursor) query.set("cursor", cursor);
  const response = await fetch(`${urls[node]}/v1/kv/chat?${query}`);
  const page = await response.json();
  if (!response.ok || page.partial) throw new Error("Cannot load the history");
  if (page.keys.length === 0 && !page.complete) return listBefore(end, limit, page.cursor);
  return page.keys.map((listed) => [listed.key, textOf(listed)]);
}

function follow(room = openRoom(listBefore), since = "") {
  const query = new URLSearchParams({ prefix, since, values: 1 });
  const source = new EventSource(`${urls[node]}/v1/watch/chat?${query}`);
  source.addEventListener("ready", ({ lastEventId }) => {
    since = lastEventId || since;
    room.ready();
  });
  source.addEventListener("change", ({ lastEventId, data }) => {
    since = lastEventId || since;
    const change = JSON.parse(data);
    room.change(change.key, textOf(change));
  });
  source.onerror = () => {
    // An error response closes the source. It may be `too-old`, so the room starts over.
    const canResume = since !== "" && source.readyState !== EventSource.CLOSED;
    source.close();
    node = (node + 1) % urls.length;
    setTimeout(() => (canResume ? follow(room, since) : follow()), 1000);
  };
}

follow();
