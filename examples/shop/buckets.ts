import type { BucketDeclarations } from "hutch/client";

export const buckets = {
  sessions: { conflicts: "lww", ttl: "2h" },
  carts: { ttl: "7d" },
  "orders:grouped": { conflicts: "lww" },
  limits: { cache: { bytesMax: "16MiB" }, ttl: 60 },
  pages: { cache: { bytesMax: "16MiB" }, ttl: 60 },
  flags: { conflicts: "lww" },
  names: { strong: true },
  users: { strong: true },
  emails: { strong: true },
  avatars: { conflicts: "lww", valueBytesMax: "20MiB" },
} satisfies BucketDeclarations;
