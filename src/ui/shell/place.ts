/**
 * Where in the dashboard we are: `#/view/rest?name=value`. The rest is left as it is in the address, percent-encoded:
 * only its view knows what it means.
 */
import { useEffect, useState } from "preact/hooks";

export interface Place {
  /** `ring` of `#/ring/...`; empty for the overview. */
  readonly view: string;
  /** What follows, without the slash before it. */
  readonly rest: string;
  readonly query: URLSearchParams;
}

export function placeOf(hash: string): Place {
  const parts = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const [, view = "", rest = "", query] = parts;
  return { view, rest, query: new URLSearchParams(query) };
}

export function usePlace(): Place {
  const [place, setPlace] = useState(() => placeOf(window.location.hash));
  useEffect(() => {
    const follow = (): void => setPlace(placeOf(window.location.hash));
    window.addEventListener("hashchange", follow);
    return () => window.removeEventListener("hashchange", follow);
  }, []);
  return place;
}

/**
 * Every view is notified before this returns, not a task later: what a field shows and where we are
 * change together, so no letter typed before can outlive the place it led to.
 */
export function goTo(hash: string, step: "a step back" | "no step back" = "a step back"): void {
  if (step === "a step back") window.location.hash = hash;
  else window.location.replace(hash);
  window.dispatchEvent(new HashChangeEvent("hashchange"));
}
