/** The sample: an offer while there is none, both carts side by side, and the one that was merged of them. */
import { textOf } from "../keys/draft.ts";
import type { Sibling } from "../keys/key-client.ts";
import { hashOf } from "../keys/keys-place.ts";
import { Button, type ButtonProps } from "../parts/button.tsx";
import { useLoaded } from "../parts/loaded.ts";
import { Failure, useChanging } from "../parts/work.tsx";
import { session } from "../session/session.ts";
import { SAMPLE, clash, merge, readSample, remove } from "./sample.ts";

export interface SampleCartsProps {
  /** The sample exists already. */
  readonly isThere: boolean;
  /** Something was written. */
  readonly onChanged: () => void;
}

export function SampleCarts({ isThere, onChanged }: SampleCartsProps): preact.JSX.Element {
  const sample = useLoaded(isThere ? "sample" : "", readSample);
  const work = useChanging(() => {
    sample.again();
    onChanged();
  });
  const carts = sample.value?.kind === "found" ? sample.value.siblings : [];
  const button = (words: string, write: () => Promise<void>, kind?: ButtonProps["kind"]) => (
    <Button kind={kind} disabled={work.isBusy} onClick={() => void work.run(write)}>
      {words}
    </Button>
  );
  return (
    <section class="card stack" aria-labelledby="sample-title" aria-busy={work.isBusy}>
      <div>
        <h2 id="sample-title">{TITLES[Math.min(carts.length, 2)]}</h2>
        <p class="soft">{WORDS[Math.min(carts.length, 2)]}</p>
      </div>
      {carts.length > 0 && (
        <div class="columns">
          {carts.map((cart) => (
            <Cart key={cart.dot} cart={cart} />
          ))}
        </div>
      )}
      <Failure words={work.failed} />
      <div class="actions">
        {carts.length === 0 && button("Create a sample conflict", clash, "primary")}
        {carts.length === 1 && button("Create another conflict", clash)}
        {carts.length > 1 && button("Merge the carts", merge, "primary")}
        {carts.length > 0 && session.may("admin") && button("Remove the sample bucket", remove)}
        {carts.length > 0 && (
          <a class="button" href={hashOf(SAMPLE)}>
            See the key
          </a>
        )}
      </div>
    </section>
  );
}

/** By the number of carts: none, one, several. */
const TITLES = ["See a conflict", "The merged cart", "Two conflicting carts"] as const;
const WORDS = [
  `The button writes Ada's cart into a bucket of its own, ${SAMPLE.bucket}. ` +
    "Her phone and her laptop then change it concurrently.",
  "The merged cart was written with the context of both, so it replaced them on every node.",
  "Phone and laptop had read the same cart. Each sent the context of what it had read, so the node kept both.",
] as const;

function Cart({ cart }: { readonly cart: Sibling }): preact.JSX.Element {
  const device = cart.meta.find(([name]) => name === "device")?.[1] ?? "Ada's cart";
  return (
    <article class="cart" aria-label={device}>
      <h3>{device}</h3>
      <code>{textOf(cart)}</code>
    </article>
  );
}
