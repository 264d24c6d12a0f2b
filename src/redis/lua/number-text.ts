/** Numbers as `printf` of C writes them. C rounds an exact tie to the even digit, and JavaScript away from zero. */
import type { Meter } from "../limits/meter.ts";

/** Units of work (`meter.ts`) for the digits of a fraction. */
export const DIGITS_WORK = 200;

/** As Lua converts it to a string. */
export function numberText(value: number, meter: Meter): string {
  const isShort = Number.isInteger(value) && Math.abs(value) < 1e14 && !Object.is(value, -0);
  meter.pay(isShort ? 5 : DIGITS_WORK);
  return isShort ? String(value) : generalText(value, 14);
}

/** `%.{digits}f` */
export const fixedText = signed((size, digits) => {
  if (size >= 1e21) return `${BigInt(size)}${digits > 0 ? "." : ""}${"0".repeat(digits)}`;
  const isTie = (size * 2 ** (digits + 1)) % 2 === 1;
  return (isTie ? roundedDown(size.toFixed(digits + 1)) : undefined) ?? size.toFixed(digits);
});

/** `%.{digits}e` */
export const exponentText = signed((size, digits) => {
  const [longer = "", longerPower = ""] = size.toExponential(digits + 1).split("e");
  const down = roundedDown(longer);
  const isTie = down !== undefined && (size * 2 ** (digits + 1 - Number(longerPower))) % 2 === 1;
  const isExact = isTie && Number(`${longer}e${longerPower}`) === size;
  const [mantissa, power = ""] = isExact
    ? [down, longerPower]
    : size.toExponential(digits).split("e");
  return `${mantissa}e${power[0]}${power.slice(1).padStart(2, "0")}`;
});

/** `%.{digits}g` */
export const generalText = signed((size, wanted) => {
  const digits = Math.max(1, wanted);
  const [mantissa = "", exponent = ""] = exponentText(size, digits - 1).split("e");
  const power = Number(exponent);
  if (power < -4 || power >= digits) return `${withoutZeros(mantissa)}e${exponent}`;
  return withoutZeros(fixedText(size, Math.min(99, digits - 1 - power)));
});

type Write = (value: number, digits: number) => string;

function signed(write: Write): Write {
  return (value, digits) => {
    if (Number.isNaN(value)) return "nan";
    const sign = value < 0 || Object.is(value, -0) ? "-" : "";
    return sign + (Number.isFinite(value) ? write(Math.abs(value), digits) : "inf");
  };
}

/** The digits without their last one, where that is a 5 after an even digit. */
function roundedDown(digits: string): string | undefined {
  if (!digits.endsWith("5")) return undefined;
  const shorter = digits.slice(0, digits.at(-2) === "." ? -2 : -1);
  return Number(shorter.at(-1)) % 2 === 0 ? shorter : undefined;
}

function withoutZeros(digits: string): string {
  if (!digits.includes(".")) return digits;
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return digits.slice(0, digits[end - 1] === "." ? end - 1 : end);
}
