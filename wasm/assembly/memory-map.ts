/**
 * The linear memory of the kernels: 128 KiB. It never grows once it is in use, so that views on it stay valid.
 *
 *   0x00000  RESULT    64 B     what a kernel answers
 *   0x00040  KEY       16 B     the SipHash key
 *   0x01000  INPUT     64 KiB   the bytes a kernel works on
 *   0x11000  BLOCK     60 KiB   the headers of a block; longer in an instance made for more entries
 *   0x20000  end
 *
 * The wrapper reads these numbers from the exports.
 */

export const RESULT: i32 = 0x00000;
export const KEY: i32 = 0x00040;
export const INPUT: i32 = 0x01000;
export const INPUT_BYTES: i32 = 0x10000;
export const BLOCK: i32 = 0x11000;
