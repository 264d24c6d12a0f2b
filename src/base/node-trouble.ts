/** The header by which a node tells its clients that its links to the other nodes are bad. */

export const TROUBLE_HEADER = "X-Peer-Links";

export type NodeTrouble = "far" | "lossy" | "cut-off";
