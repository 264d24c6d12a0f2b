/** The data directory of a node that has the variables of the image, under its own command and under another. */
// Needs real time.
import { expect, test } from "bun:test";
import { instructions } from "../../scripts/drills/image/dockerfile.ts";
import { freePort } from "../harness/free-port.ts";
import { startCommand, withDirectory } from "../harness/node-process.ts";

const IMAGE = Object.fromEntries(
  instructions()
    .filter(([name]) => name === "ENV")
    .map(([, rest]) => rest.split("=")),
);

/** Starts a node, which counts its starts in its data. */
async function started(directory: string, environment: Record<string, string>, ...args: string[]) {
  const [listen, peer] = [`127.0.0.1:${freePort()}`, `127.0.0.1:${freePort()}`];
  const node = startCommand(["serve", "--listen", listen, "--peer", peer, ...args], {
    directory,
    environment,
  });
  try {
    await node.until("data in");
    const response = await fetch(`http://${listen}/redis/app/incr/starts`, { method: "POST" });
    const { result } = await response.json();
    await node.end("SIGTERM");
    const notes = await node.untilNoted("node_stopped");
    return [result, /^.*--data-dir.*$/m.exec(notes)?.[0]];
  } finally {
    await node.end("SIGKILL");
  }
}

test("another command finds the data of the usual one, unless it has data of its own", () =>
  withDirectory(async (directory) => {
    const configured = { ...IMAGE, HUTCH_DATA_DIR: "mine" };
    expect(await started(directory, configured, "--data-dir", "node")).toEqual([
      1,
      'HUTCH_DATA_DIR: "mine" is ignored, because the command has --data-dir node',
    ]);
    expect(await started(directory, IMAGE)).toEqual([2, undefined]);
    expect(await started(directory, configured)).toEqual([1, undefined]);
    // An earlier image had no variable.
    expect(await started(directory, {})).toEqual([1, undefined]);
    expect(await started(directory, IMAGE)).toEqual([
      2,
      '"node" has data, but the node uses ".hutch/n1"; choose with --data-dir',
    ]);
  }));
