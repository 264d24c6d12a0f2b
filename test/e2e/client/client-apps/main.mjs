/**
 * Runs scenes in turn, and prints the title of each that has passed: main.mjs FILE JSON, where JSON has the input of
 * each title. The process has to end by itself, so the client may keep nothing alive.
 */
import { closeServers } from "./tools.mjs";

const [file, inputs] = process.argv.slice(2);
const { scenes } = await import(`./${file}`);
for (const [title, given] of Object.entries(JSON.parse(inputs))) {
  await scenes[title](given);
  closeServers();
  console.log(title);
}
