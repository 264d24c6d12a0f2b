/** Asks for a bearer token when the node responded with HTTP 401. */
import { useLayoutEffect, useState } from "preact/hooks";
import { onTokenWanted } from "../api.ts";
import { Button } from "../parts/button.tsx";
import { Dialog } from "../parts/dialog.tsx";

interface Question {
  readonly reason: string;
  readonly answer: (token: string | undefined) => void;
}

export function TokenDialog() {
  const [question, setQuestion] = useState<Question>();
  // Registers the prompt before the first request is sent, so that an HTTP 401 finds it.
  useLayoutEffect(
    () => onTokenWanted((reason) => new Promise((answer) => setQuestion({ reason, answer }))),
    [],
  );
  if (question === undefined) return null;
  const close = (token: string | undefined): void => {
    setQuestion(undefined);
    question.answer(token);
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    close(String(form.get("token") ?? "").trim());
  };
  return (
    <Dialog title="Sign in" onCancel={() => close(undefined)}>
      <p>{question.reason} The token is kept only until you close or reload this page.</p>
      <form onSubmit={submit}>
        <label class="field">
          Token
          <input
            name="token"
            type="password"
            autocomplete="off"
            spellcheck={false}
            required
            autofocus
          />
        </label>
        <div class="actions">
          <Button onClick={() => close(undefined)}>Not now</Button>
          <Button type="submit" kind="primary">
            Sign in
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
