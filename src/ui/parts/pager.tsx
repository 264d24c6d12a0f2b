/** The buttons that turn the pages of a list. Renders nothing for a list of one page. */
import { Button } from "./button.tsx";

export interface PagerProps {
  readonly position: string;
  readonly back: (() => void) | undefined;
  readonly next: (() => void) | undefined;
}

export function Pager({ position, back, next }: PagerProps) {
  if (back === undefined && next === undefined) return null;
  return (
    <nav class="actions pager" aria-label="Pages of the list">
      <Button disabled={!back} onClick={back}>
        Previous
      </Button>
      <span class="soft">{position}</span>
      <Button disabled={!next} onClick={next}>
        Next
      </Button>
    </nav>
  );
}
