/** Takes the place of the views while the user is signed out. */
import { useEffect, useRef } from "preact/hooks";
import { holderOf } from "../api.ts";
import { ownedDraftCount } from "../keys/editing.ts";
import { Button } from "../parts/button.tsx";
import { Failure, useWork } from "../parts/work.tsx";
import { session } from "./session.ts";

export function SignIn(): preact.JSX.Element {
  const field = useRef<HTMLInputElement>(null);
  const work = useWork(() => field.current?.select());
  useEffect(() => field.current?.focus(), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const token = field.current?.value.trim() ?? "";
    void work.run(async () => session.signIn(token, await holderOf(token)));
  };
  return (
    <form class="card stack sign-in" onSubmit={submit}>
      <h1>Sign in</h1>
      <p>
        {session.reason || "You are signed out."} A token is kept only until you sign out, or close
        or reload this page.
      </p>
      {ownedDraftCount() > 0 && (
        <p class="notice is-warn">
          Unsaved changes belong to the last token. Another token discards them.
        </p>
      )}
      <label class="field">
        Token
        <input ref={field} type="password" autocomplete="off" spellcheck={false} required />
      </label>
      <Failure words={work.failed} />
      <div class="actions">
        <Button type="submit" kind="primary" disabled={work.isBusy}>
          Sign in
        </Button>
      </div>
    </form>
  );
}
