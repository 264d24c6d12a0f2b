/**
 * A chat on socket.io whose servers reach each other through the pub/sub of Redis, or of what speaks like it:
 *
 *   export REDIS_URL=redis://127.0.0.1:6379        # a node with --redis-port 6379
 *   cd examples/chat && npm install
 *   PORT=3000 node server.js &
 *   PORT=3001 node server.js &
 *   node client.js http://127.0.0.1:3000 Ann kitchen
 *   node client.js http://127.0.0.1:3001 Ben kitchen   # in another terminal
 */

import { createAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";

const publisher = new Redis(process.env.REDIS_URL);
const subscriber = publisher.duplicate();
for (const client of [publisher, subscriber])
  client.on("error", (error) => console.error(`redis: ${error.message || error.code}`));

const io = new Server({ adapter: createAdapter(publisher, subscriber) });

io.on("connection", (socket) => {
  const { name, room } = socket.handshake.auth;
  socket.data.name = name;
  socket.join(room);
  socket.emit("line", `Welcome to the ${room}`);

  socket.on("say", (text) => io.to(room).emit("line", `${name}: ${text}`));
  socket.on("shout", (text) => io.emit("line", `${name} to all: ${text}`));
  socket.on("who", async () => {
    try {
      const present = await io.in(room).fetchSockets();
      const names = present.map(({ data }) => data.name).sort();
      socket.emit("line", `In the ${room}: ${names.join(", ")}`);
    } catch (error) {
      socket.emit("line", `Cannot ask the other servers: ${error.message}`);
    }
  });
});

io.listen(Number(process.env.PORT ?? 3000));
