/** Saves values as files. A value is never opened as a document under the dashboard's origin. */
import { client } from "../api.ts";
import { session } from "../session/session.ts";
import { type StoredKey, labelOf } from "./stored-key.ts";

/** The last segment of the key. The browser replaces characters that a file name cannot have. */
export const fileNameOf = (key: StoredKey): string =>
  (key.text ?? labelOf(key)).split("/").at(-1) || "value";

/** The blob has no renderable type. */
export function saveBytes(content: Uint8Array | Blob, name: string): void {
  const part = content as Uint8Array<ArrayBuffer> | Blob; // never a SharedArrayBuffer
  const url = URL.createObjectURL(new Blob([part], { type: "application/octet-stream" }));
  saveUrl(url, name);
  URL.revokeObjectURL(url);
}

/**
 * Without tokens, the browser streams the value to the file. A link cannot carry a token, so with
 * one the page fetches the value into a blob first.
 */
export async function download(path: string, name: string): Promise<void> {
  if (session.token !== "") saveBytes(await fetchBlob(path), name);
  else saveUrl(path, name);
}

export async function fetchBlob(path: string): Promise<Blob> {
  return new Response(await client.stream(path, "*/*")).blob();
}

function saveUrl(url: string, name: string): void {
  const link = document.createElement("a");
  link.href = url;
  link.download = name;
  link.click();
}
