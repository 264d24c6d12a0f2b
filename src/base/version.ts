import manifest from "../../package.json" with { type: "json" };

/** The version of hutch, as the changelog names it. */
export const VERSION: string = manifest.version;
