/** The tokens `admin` and `app` for simulated nodes. A request without one of them counts as that of `usual`. */
import { createHash } from "node:crypto";
import { Access } from "../../src/http/gate/access.ts";
import type { Grant } from "../../src/http/tokens/grant.ts";
import { TokenTable } from "../../src/http/tokens/token-table.ts";
import type { Clock } from "../../src/ports/clock.ts";

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
/** Linked clusters send no token here, so `app` has their role too. */
const TABLE = new TokenTable([
  { id: "admin", sha256: digest("admin").toHex(), roles: ["admin"] },
  { id: "app", sha256: digest("app").toHex(), roles: ["read", "write", "link"] },
]);

export const AS_APP = { Authorization: "Bearer app" };

export class TwoTokens {
  usual: "admin" | "app" = "admin";

  accessOf(clock: Clock): Access {
    const access = new Access(TABLE, digest, clock);
    const grantOf = access.grantOf.bind(access);
    access.grantOf = (header): Grant =>
      grantOf(/^Bearer (admin|app)$/.test(header) ? header : `Bearer ${this.usual}`);
    return access;
  }
}
