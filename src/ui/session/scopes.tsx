/** The places to which the token is limited, each as a link. Renders nothing for a token without scopes. */
import { hashOf } from "../keys/keys-place.ts";
import { keyOfText, labelOf } from "../keys/stored-key.ts";
import { session } from "./session.ts";

export function Scopes(): preact.JSX.Element | null {
  const scopes = session.holder?.scopes;
  if (scopes === undefined) return null;
  return (
    <p class="soft wraps">
      This token is limited to{" "}
      {scopes.map(({ bucket, prefix }, index) => (
        <span key={index}>
          {index > 0 && ", "}
          <a href={hashOf({ bucket, prefix: keyOfText(prefix) })}>
            {prefix === "" ? bucket : `${bucket}/${labelOf(keyOfText(prefix))}`}
          </a>
        </span>
      ))}
      .
    </p>
  );
}
