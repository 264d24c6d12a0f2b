/**
 * A terminal for the chat of `server.js`: node client.js URL NAME ROOM
 *
 * A line goes to the room, `/all TEXT` goes to every room, and `/who` lists the room.
 */

import { createInterface } from "node:readline";
import { io } from "socket.io-client";

const [url, name, room] = process.argv.slice(2);
const socket = io(url, { auth: { name, room } });
socket.on("line", (line) => console.log(line));
socket.on("connect_error", (error) => console.error(`Cannot reach ${url}: ${error.message}`));

for await (const line of createInterface({ input: process.stdin })) {
  if (line === "/who") socket.emit("who");
  else if (line.startsWith("/all ")) socket.emit("shout", line.slice("/all ".length));
  else socket.emit("say", line);
}
socket.close();
