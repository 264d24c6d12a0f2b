/**
 * A codec for workers, which collects its garbage as it goes. Its buffers are nearly all that a job allocates. The
 * runtime counts a memtable as heap, and would let them grow to more than its size during a flush.
 */
import { edenGC } from "bun:jsc";
import type { Compression } from "../../storage/table/compression.ts";

const COLLECT_EVERY_BYTES = 4 * 1024 * 1024;

export function tidyCompression(codec: Compression): Compression {
  let garbageBytes = 0;
  // It runs before a call, because an output that survived a young collection would stay until a full one.
  const expect = (bytes: number): void => {
    if (garbageBytes >= COLLECT_EVERY_BYTES) {
      garbageBytes = 0;
      edenGC();
    }
    garbageBytes += bytes;
  };
  return {
    ...codec,
    compress(bytes) {
      expect(bytes.length);
      return codec.compress(bytes);
    },
    decompress(frame, decodedBytes) {
      expect(decodedBytes);
      return codec.decompress(frame, decodedBytes);
    },
  };
}
