/** The metadata of a value. */
import type { Sibling } from "./key-client.ts";
import { visible } from "../../base/text/visible.ts";
import { Fact } from "../parts/fact.tsx";
import { sinceText } from "../parts/format.ts";
import { untilText } from "./words.ts";

export interface ValueFactsProps {
  readonly sibling: Sibling;
  readonly nowMs: number;
  /** Further facts. */
  readonly children?: preact.ComponentChildren;
}

export function ValueFacts({ sibling, nowMs, children }: ValueFactsProps): preact.JSX.Element {
  const written = new Date(sibling.wallMs).toISOString();
  return (
    <dl class="key-facts">
      <Fact name="Written">
        <time dateTime={written} title={written}>
          {sinceText(nowMs - sibling.wallMs)}
        </time>
      </Fact>
      {!sibling.isDeleted && <Fact name="Type">{visible(sibling.contentType)}</Fact>}
      {sibling.contentEncoding !== "" && (
        <Fact name="Encoding">{visible(sibling.contentEncoding)}</Fact>
      )}
      {!sibling.isDeleted && (
        <Fact name="Expires">
          <span title={sibling.expiresAt}>{untilText(sibling.expiresAt, nowMs)}</span>
        </Fact>
      )}
      {sibling.dot !== "" && (
        <Fact name="Dot">
          <code class="one-line" title={sibling.dot}>
            {sibling.dot}
          </code>
        </Fact>
      )}
      {sibling.meta.map(([name, value]) => (
        <Fact key={name} name={`Meta ${visible(name)}`}>
          {visible(value)}
        </Fact>
      ))}
      {children}
    </dl>
  );
}
