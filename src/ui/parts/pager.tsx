/** The buttons that turn the pages of a list. Renders nothing for a list of one page. */
import { Button } from "./button.tsx";

export interface PagerProps {
  readonly position: string;
  readonly back: (() => void) | undefined;
  readonly next: (() => void) | undefined;
}

/** The handler of a button below a list. It turns the page, and scrolls up to the list's first row. */
export function turning(turn: () => void): (event: { readonly currentTarget: Element }) => void {
  return ({ currentTarget }) => {
    const list = currentTarget.parentElement?.previousElementSibling;
    const headerBottom = document.querySelector(".header")?.getBoundingClientRect().bottom ?? 0;
    const hidden = Math.max(0, headerBottom) - (list?.getBoundingClientRect().top ?? Infinity);
    if (hidden > 0) window.scrollBy(0, -hidden);
    turn();
  };
}

export function Pager({ position, back, next }: PagerProps) {
  if (back === undefined && next === undefined) return null;
  return (
    <nav class="actions pager" aria-label="Pages of the list">
      <Button disabled={!back} onClick={back && turning(back)}>
        Previous
      </Button>
      <span class="soft">{position}</span>
      <Button disabled={!next} onClick={next && turning(next)}>
        Next
      </Button>
    </nav>
  );
}
