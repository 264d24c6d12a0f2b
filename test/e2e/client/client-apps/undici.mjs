/** The settings and the instrumentation of Node's `fetch` apply to the client. */
import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import { ONE, bucketOf, serve } from "./tools.mjs";

/** Makes one read, and returns the source address and the head of its request. */
async function requestSeen(given, host = "127.0.0.1") {
  let seen;
  const { url } = await serve(given, (head, socket) => {
    seen = `${socket.remoteAddress} ${head}`;
    socket.write(ONE);
  });
  assert.equal(await bucketOf({ ...given, url: url.replace("127.0.0.1", host) }).get("k"), 1);
  return seen;
}

export const scenes = {
  async "a global Agent's local address, interceptor and resolver are used"(given) {
    // The import installs a global dispatcher, which the other scene must not have.
    const { Agent, setGlobalDispatcher } = await import("undici");
    setGlobalDispatcher(new Agent({ localAddress: "127.0.0.2" }));
    assert.match(await requestSeen(given), /^127\.0\.0\.2 /);

    const redirect = (dispatch) => (options, handler) =>
      dispatch({ ...options, path: "/intercepted" }, handler);
    setGlobalDispatcher(new Agent().compose(redirect));
    assert.match(await requestSeen(given), /GET \/intercepted /);

    const names = [];
    const lookup = (name, { all }, done) => {
      names.push(name);
      done(null, all ? [{ address: "127.0.0.1", family: 4 }] : "127.0.0.1", 4);
    };
    setGlobalDispatcher(new Agent({ connect: { lookup } }));
    await requestSeen(given, "localhost");
    assert.deepEqual(names, ["localhost"]);
  },

  async "the diagnostics channel that OpenTelemetry uses can add a header"(given) {
    subscribe("undici:request:create", ({ request }) => request.addHeader("traceparent", "traced"));
    assert.match(await requestSeen(given), /^traceparent: traced/m);
  },
};
