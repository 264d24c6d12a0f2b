/**
 * Who is signed in. The token is kept in memory only: it is gone with the page, and no other page
 * can send it (a cookie would be sent by any).
 *
 *   open --401--> signed-out --a token that the node knows--> signed-in --401, Sign out--> signed-out
 *
 * No view is on the page while the user is signed out, so what one token has read is never shown
 * under another, and no request is repeated with another.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import type { TokenHolder } from "../../http/api/live-api.ts";

class Session {
  /** `open` until a node asks for a token. */
  status: "open" | "signed-out" | "signed-in" = "open";
  token = "";
  /** `undefined` until the user signs in. */
  holder: TokenHolder | undefined;
  /** Why a node has asked for a token; "" if the user has signed out. */
  reason = "";
  readonly #listeners = new Set<() => void>();

  /** True also if the roles are not known, as without tokens. */
  may(role: "write" | "admin"): boolean {
    return this.holder?.roles?.some((held) => held === role || held === "admin") ?? true;
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  signIn(token: string, holder: TokenHolder): void {
    this.#set("signed-in", token, holder, "");
  }

  signOut(reason = ""): void {
    this.#set("signed-out", "", undefined, reason);
  }

  /** A node has responded with HTTP 401. The request may be older than the current token. */
  refused(token: string): void {
    if (token !== this.token || this.status === "signed-out") return;
    this.signOut(
      token === "" ? "This cluster requires a token." : "The token has expired or was revoked.",
    );
  }

  #set(
    status: Session["status"],
    token: string,
    holder: TokenHolder | undefined,
    reason: string,
  ): void {
    Object.assign(this, { status, token, holder, reason });
    for (const listener of this.#listeners) listener();
  }
}

export const session = new Session();

/** Draws the component anew when the user signs in or out. */
export function useSession(): Session {
  const [, redraw] = useState({});
  useLayoutEffect(() => session.listen(() => redraw({})), []);
  return session;
}
