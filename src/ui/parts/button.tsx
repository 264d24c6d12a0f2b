/** A button. It does not submit its form unless its type says so. */
import type { ButtonHTMLAttributes } from "preact";

export interface ButtonProps extends ButtonHTMLAttributes {
  readonly kind?: "primary" | "danger" | "quiet" | undefined;
}

export function Button({ kind, ...attributes }: ButtonProps) {
  return <button type="button" class={`button ${kind ?? ""}`} {...attributes} />;
}
