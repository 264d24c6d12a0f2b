import { HutchError, messageOf } from "../../base/errors.ts";

/** The error for a port that cannot be bound. @param place as people read it: `"127.0.0.1:7001"` */
export function listenError(thrown: unknown, place: string): HutchError {
  // Errors of the operating system carry its name for them.
  const { code } = thrown as { readonly code?: string };
  const what = `Cannot listen on ${place}`;
  const because = { cause: thrown };
  if (code === "EADDRINUSE")
    return new HutchError("port-in-use", `${what}: another process has the port`, because);
  if (code === "EACCES" || code === "EPERM") {
    const reason = "ports below 1024 are for the superuser";
    return new HutchError("permission-denied", `${what}: ${reason}`, because);
  }
  return new HutchError("bad-config", `${what}: ${messageOf(thrown)}`, because);
}
