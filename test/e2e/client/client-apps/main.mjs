/** Runs one scene: main.mjs FILE TITLE JSON. The process has to end by itself, so the client may keep nothing alive. */
import { closeServers } from "./tools.mjs";

const [file, title, given] = process.argv.slice(2);
const { scenes } = await import(`./${file}`);
await scenes[title](JSON.parse(given));
closeServers();
console.log("done");
