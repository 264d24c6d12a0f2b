# A Worker with a KV namespace in hutch:
#
#   npm install
#   HUTCH_URL=http://127.0.0.1:7001,http://127.0.0.1:7002 npm start

using Workerd = import "/workerd/workerd.capnp";

const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:8080", http = (), service = "app")],
  services = [
    (name = "app", worker = (
      modules = [(name = "worker", esModule = embed "worker.js")],
      bindings = [(name = "LINKS", kvNamespace = "hutch")],
      compatibilityDate = "2026-12-01",
    )),
    (name = "hutch", worker = (
      modules = [
        (name = "workers.js", esModule = embed "../../scripts/built-client/workers.js"),
        (name = "client.js", esModule = embed "../../scripts/built-client/client.js"),
      ],
      bindings = [
        (name = "HUTCH_URL", fromEnvironment = "HUTCH_URL"),
        (name = "HUTCH_TOKEN", fromEnvironment = "HUTCH_TOKEN"),
        (name = "HUTCH_BUCKET", text = "links"),
      ],
      compatibilityDate = "2026-12-01",
      globalOutbound = "nodes",
    )),
    (name = "nodes", network = (allow = ["local", "private", "public"])),
  ],
);
