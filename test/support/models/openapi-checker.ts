/** Checks real responses against the OpenAPI document with Ajv, and records which ones it has seen. */
import Ajv2020 from "ajv/dist/2020";
import { pathPattern } from "../../../src/http/exchange/route.ts";

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** A copy in which objects refuse unknown members, unless their schema says that they are open. */
function closed(json: any): any {
  if (Array.isArray(json)) return json.map(closed);
  if (json === null || typeof json !== "object") return json;
  const copy = Object.fromEntries(
    Object.entries(json).map(([name, value]) => [name, closed(value)]),
  );
  return json.type === "object" ? { additionalProperties: false, ...copy } : copy;
}

export class OpenApiChecker {
  /** `<operation id> <status>` of each response that has passed. */
  readonly seen = new Set<string>();
  readonly #document: any;
  readonly #ajv = new Ajv2020({ strict: true, formats: { "date-time": RFC_3339, binary: true } });

  constructor(document: any) {
    this.#document = document;
    this.#ajv.addKeyword("components");
    this.#ajv.addSchema({ components: { schemas: closed(document.components.schemas) } }, "api");
  }

  /** Throws unless `value` matches the schema at `reference`. */
  checkValue(reference: string, value: unknown): void {
    const validate = this.#ajv.getSchema(`api${reference}`)!;
    if (validate(value)) return;
    throw new Error(`${reference}: ${JSON.stringify(validate.errors)} in ${JSON.stringify(value)}`);
  }

  /** Throws unless the document has the status, the headers, the media type and the body. */
  check(method: string, target: string, { status, headers }: Response, body: string): void {
    const [path = ""] = target.split("?");
    const [, item] = Object.entries<any>(this.#document.paths).find(
      ([template, each]) => pathPattern(template).test(path) && method.toLowerCase() in each,
    )!;
    const { operationId, responses } = item[method.toLowerCase()];
    const name = `${operationId} ${status}`;
    const documented = responses[status];
    if (documented === undefined) throw new Error(`${name} is not documented: ${body}`);
    for (const header of Object.keys(this.#document.components.headers))
      if (headers.has(header) && !(header in documented.headers))
        throw new Error(`${name} has the undocumented header ${header}`);
    if (documented.content !== undefined) this.#checkBody(name, documented.content, headers, body);
    else if (body !== "") throw new Error(`${name} has an undocumented body`);
    this.seen.add(name);
  }

  #checkBody(name: string, content: any, headers: Headers, body: string): void {
    const type = headers.get("content-type")?.split(";")[0];
    const media = type === undefined ? undefined : (content[type] ?? content["*/*"]);
    if (media === undefined) throw new Error(`${name} has the undocumented media type ${type}`);
    const lines = body.split("\n").filter((line) => line !== "");
    const texts = type!.endsWith("ndjson") ? lines : [body];
    if (texts.length === 0) throw new Error(`${name} has no line to check`);
    for (const text of texts)
      this.checkValue(media.schema.$ref, type!.endsWith("json") ? JSON.parse(text) : text);
  }
}
