/** What a process costs, and what the machine has left, from `/proc`. Reading it costs that process nothing. */
import { readFileSync, readdirSync } from "node:fs";

/** `USER_HZ`, the unit of the times in `/proc`. */
const TICKS_PER_SECOND = 100;

/** Of all threads since the start, in the program and in the kernel. */
export function cpuSecondsOfProcess(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** Since the start, without the threads that compile, collect garbage or wait for the disk. */
export const mainThreadMicrosOf = (pid: number): number =>
  Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8")) / 1000;

/** Resident memory without mapped files, which the processes of one executable share. */
export const anonymousMibOf = (pid: number): number => mibIn(`/proc/${pid}/status`, "RssAnon");

/** Includes sockets. */
export const openFilesOf = (pid: number): number => readdirSync(`/proc/${pid}/fd`).length;

export const availableMib = (): number => mibIn("/proc/meminfo", "MemAvailable");

function mibIn(file: string, field: string): number {
  const found = new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(readFileSync(file, "utf8"));
  if (found === null) throw new Error(`Cannot read ${field}: ${file} has no such line`);
  return Number(found[1]) / 1024;
}
