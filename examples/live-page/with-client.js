import { HutchClient } from "hutch/client";
import { openRoom, prefix, urls } from "./room.js";

const chat = new HutchClient({ urls }).bucket("chat");

async function listBefore(end, take) {
  const page = await Array.fromAsync(chat.entries({ prefix, end, take, isReverse: true }));
  return page.map(({ key, entry }) => [key, entry.value]);
}

for (;;) {
  const room = openRoom(listBefore);
  try {
    for await (const { key, entry } of chat.watch({ prefix, onReady: room.ready }))
      room.change(key, entry.value);
  } catch (error) {
    console.warn("The room starts over:", error);
  }
  await new Promise((resolve) => setTimeout(resolve, 1000));
}
