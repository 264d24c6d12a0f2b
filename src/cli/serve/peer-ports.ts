/**
 * The ports to other nodes as the configuration wants them: plain, or encrypted and authenticated
 * with the keys of `cluster-key-file`, with the certificates of `peer-cert` or without.
 *
 * SIGHUP reads the files again. An invalid file changes nothing, because wrong keys would isolate
 * the node and the old ones do not.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import { bunCipher } from "../../bun/cipher.ts";
import { BunClock } from "../../bun/clock/clock.ts";
import { BunRandom } from "../../bun/random.ts";
import { checkPeerTls, namesIn, type PeerTls } from "../../bun/transport/peer-tls.ts";
import { bindPeerPorts, type BunTransport } from "../../bun/transport/transport.ts";
import { KeyRing } from "../../cluster/peers/sealed/key-ring.ts";
import { sealPeers } from "../../cluster/peers/sealed/sealed-peers.ts";
import type { Config } from "../../config.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import type { Logger } from "../../ports/logger.ts";
import type { PeerPorts } from "../../ports/transport.ts";
import { readKeyFile, refusePipes } from "../console/key-file.ts";
import { readCertificate, readCertificates } from "../console/pem-file.ts";
import { withPortAdvice } from "../console/terminal.ts";

/** Throws `bad-config` before anything is bound where the keys cannot be had. */
export async function bindPeers(config: Config, logger: Logger): Promise<PeerPorts> {
  const { clusterKeyFile, peer } = config;
  const ring = clusterKeyFile === "" ? undefined : new KeyRing(bunCipher, keysOf(clusterKeyFile));
  const tls = peerTlsOf(config);
  const bound = await bindPeerPorts({ hostname: peer.host, port: peer.port, logger, tls }).catch(
    (error: unknown) => {
      throw withPortAdvice(error, "--peer");
    },
  );
  const { transport } = bound;
  const expiries = {
    certificateExpiresAtMs: () => transport.expiries?.certificateMs,
    authorityExpiresAtMs: () => transport.expiries?.authorityMs,
  };
  if (tls !== undefined || ring !== undefined)
    process.on("SIGHUP", () => readAgain(config, transport, ring, logger));
  if (ring === undefined) return { ...bound, ...expiries };
  tellKeys(ring, logger);
  const sealed = sealPeers(bound, {
    cipher: bunCipher,
    ring,
    clock: new BunClock(),
    random: new BunRandom(),
    logger,
    clusterName: config.cluster,
    addresses: [config.advertise, formatAddress(peer), ...bound.addresses],
  });
  return { ...sealed, ...expiries, keyNames: () => ring.names };
}

/**
 * The contents of the three files; undefined where none is wanted.
 * @throws HutchError `bad-config`, also for the certificate of another node
 */
function peerTlsOf({ nodeId, peerCert, peerKey, peerCa }: Config): PeerTls | undefined {
  if (peerCert === "") return undefined;
  refusePipes(peerCert, peerKey, peerCa);
  const { cert, key } = readCertificate(peerCert, peerKey);
  const tls = { cert, key, ca: readCertificates(peerCa) };
  checkPeerTls(tls);
  const names = namesIn(tls);
  if (names.includes(nodeId)) return tls;
  const named = names.length === 0 ? "nobody" : names.map((name) => `"${name}"`).join(", ");
  throw new HutchError(
    "bad-config",
    `Cannot use peer-cert "${peerCert}": it names ${named}, and this node is "${nodeId}" ` +
      "(node-id); other nodes would refuse it; use the certificate of this node",
  );
}

function keysOf(clusterKeyFile: string): Uint8Array[] {
  refusePipes(clusterKeyFile);
  return readKeyFile(clusterKeyFile);
}

function readAgain(
  config: Config,
  transport: BunTransport,
  ring: KeyRing | undefined,
  logger: Logger,
): void {
  try {
    const tls = peerTlsOf(config);
    if (tls !== undefined) transport.setTls(tls);
    ring?.set(keysOf(config.clusterKeyFile));
    if (tls !== undefined) logger.info("peer_certificate_loaded");
    if (ring !== undefined) tellKeys(ring, logger);
  } catch (error) {
    logger.error("peer_secrets_kept", { reason: messageOf(error) });
  }
}

function tellKeys(ring: KeyRing, logger: Logger): void {
  logger.info("cluster_keys_loaded", { keys: ring.names.join(", ") });
}
