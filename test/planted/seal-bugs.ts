/** Mistakes of a link that leaves its seal to TLS. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const LINK = "cluster/peers/sealed/sealed-link";
const REAL_TLS = "ports/channel-binding.test.ts";

export const SEAL_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "certificate-drops-seal",
    "A link drops its seal for any valid certificate.",
    [REAL_TLS, "with a valid certificate sees no value"],
    [
      LINK,
      "!this.#keys.cipher.areEqual(remote, this.#inner.exporter ?? EMPTY_BYTES)",
      "this.certified === undefined",
    ],
  ),
  bugOfTest(
    "marker-without-exporter",
    "A link accepts a marker without equal exporters.",
    [`${LINK}.test.ts`, "a marker counts only if"],
    [LINK, " && !this.#sendsSealed", ""],
  ),
];
