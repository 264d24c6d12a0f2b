/** A labelled value: a tile of a `dl` of `facts`, or a line of one of `key-facts`. */
import type { ComponentChildren } from "preact";

export interface FactProps {
  readonly name: string;
  readonly value?: string;
  readonly unit?: string;
  /** The view that says more. */
  readonly href?: string;
  /** In the place of `value`, where that is no plain text. */
  readonly children?: ComponentChildren;
}

export function Fact({ name, value, unit = "", href, children = value }: FactProps) {
  return (
    <div class="fact">
      <dt>{href === undefined ? name : <a href={href}>{name}</a>}</dt>
      <dd>
        {children}
        {unit !== "" && <small> {unit}</small>}
      </dd>
    </div>
  );
}
