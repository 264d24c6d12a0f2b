/**
 * Lua 5.1 from its syntax tree to closures, once; a run then only calls them.
 *
 * Every local has its place when the script is compiled: so many scopes up, and an index there. The compiler also adds
 * up the work of each block's own statements and expressions, and the block pays that sum whenever it begins.
 */
import { type Expression, type Statement, parse } from "luaparse";
import { BINARY, assign, called, indexed, lengthOf, negated } from "./operators.ts";
import {
  LuaError,
  type LuaFunction,
  LuaTable,
  type LuaValue,
  type Run,
  TABLE_WORK,
  isTrue,
  numberOf,
  rawSet,
} from "./values.ts";

/** The locals of one block in one run. */
interface Scope {
  readonly slots: LuaValue[];
  readonly up: Scope | undefined;
  readonly run: Run;
  readonly varargs: readonly LuaValue[];
}

type Evaluate = (scope: Scope) => LuaValue;
type EvaluateAll = (scope: Scope) => readonly LuaValue[];
/** The outcome of a statement: nothing, a break, or the values that are returned. */
type Signal = undefined | typeof BREAK | readonly LuaValue[];
type Execute = (scope: Scope) => Signal;

const PARSING = {
  luaVersion: "5.1",
  encodingMode: "pseudo-latin1",
  comments: false,
  ranges: true,
} as const;

/** As in Lua. */
const BLOCK_DEPTH_MAX = 200;
const BREAK = "break";
const NOTHING: readonly LuaValue[] = [];

/** Units of work (`meter.ts`) for the scope of a block, and for a closure. An expression or a statement is one. */
const BLOCK_WORK = 2;
const CLOSURE_WORK = 4;

/** The names of a block while it is compiled, and its work so far. */
class Names {
  readonly source: string;
  work = BLOCK_WORK;
  readonly #indexes = new Map<string, number>();
  readonly #up: Names | undefined;
  readonly #depth: number;
  #count = 0;

  constructor(source: string, up?: Names) {
    this.source = source;
    this.#up = up;
    this.#depth = up === undefined ? 0 : up.#depth + 1;
    if (this.#depth > BLOCK_DEPTH_MAX) throw new LuaError("it is nested too deeply");
  }

  /** For a block inside of this one. */
  inner(): Names {
    return new Names(this.source, this);
  }

  /** A later one of the same name hides the earlier. */
  declare(name: string): void {
    this.work++;
    this.#indexes.set(name, this.#count++);
  }

  find(name: string): { readonly hops: number; readonly index: number } | undefined {
    let hops = 0;
    let index = this.#indexes.get(name);
    for (let up = this.#up; index === undefined && up !== undefined; up = up.#up, hops++)
      index = up.#indexes.get(name);
    this.work += hops >> 2;
    return index === undefined ? undefined : { hops, index };
  }
}

function inner(scope: Scope): Scope {
  return { slots: [], up: scope, run: scope.run, varargs: scope.varargs };
}

function scopeAt(scope: Scope, hops: number): Scope {
  let found = scope;
  for (let i = 0; i < hops; i++) found = found.up!;
  return found;
}

/** The whole script as one function of no arguments. */
export function compile(source: string): (run: Run) => readonly LuaValue[] {
  const { body: statements } = parse(source, PARSING);
  const body = block(statements, new Names(source));
  return (run) => {
    const signal = body({ slots: [], up: undefined, run, varargs: NOTHING });
    return Array.isArray(signal) ? signal : NOTHING;
  };
}

function block(statements: readonly Statement[], names: Names): Execute {
  const steps = statements.map((given) => statement(given, names));
  return (scope) => {
    scope.run.meter.pay(names.work);
    for (const step of steps) {
      const signal = step(scope);
      if (signal !== undefined) return signal;
    }
    return undefined;
  };
}

/** A block with locals of its own, new each time that it runs. */
function nested(statements: readonly Statement[], names: Names): Execute {
  const body = block(statements, names.inner());
  return (scope) => body(inner(scope));
}

function statement(given: Statement, names: Names): Execute {
  names.work++;
  switch (given.type) {
    case "LocalStatement":
    case "AssignmentStatement": {
      const values = all(given.init, names);
      // The initialisers cannot see the new locals yet.
      if (given.type === "LocalStatement")
        for (const { name } of given.variables) names.declare(name);
      const targets = given.variables.map((variable) => assignment(variable, names));
      return (scope) => {
        const found = values(scope);
        for (let at = 0; at < targets.length; at++) targets[at]!(scope, found[at]);
        return undefined;
      };
    }
    case "CallStatement": {
      const call = many(given.expression, names);
      return (scope) => {
        call(scope);
        return undefined;
      };
    }
    case "FunctionDeclaration":
      return functionStatement(given, names);
    case "IfStatement":
      return branches(given.clauses, names);
    case "WhileStatement":
    case "RepeatStatement":
      return loop(given, names);
    case "ForNumericStatement":
      return countingLoop(given, names);
    case "ForGenericStatement":
      return iteratingLoop(given, names);
    case "DoStatement":
      return nested(given.body, names);
    case "ReturnStatement":
      return all(given.arguments, names);
    case "BreakStatement":
      return () => BREAK;
    case "LabelStatement":
    case "GotoStatement":
      throw new LuaError("goto is not a part of Lua 5.1");
  }
}

type Kind<Type extends Statement["type"]> = Extract<Statement, { readonly type: Type }>;
type KindOf<Type extends Expression["type"]> = Extract<Expression, { readonly type: Type }>;

function assignment(
  target: KindOf<"Identifier" | "MemberExpression" | "IndexExpression">,
  names: Names,
): (scope: Scope, value: LuaValue) => void {
  names.work++;
  if (target.type === "Identifier") {
    const place = names.find(target.name);
    if (place === undefined)
      return () => {
        throw new LuaError(`Script attempted to create global variable '${target.name}'`);
      };
    return (scope, value) => {
      scopeAt(scope, place.hops).slots[place.index] = value;
    };
  }
  const base = one(target.base, names);
  const key = memberKey(target, names);
  return (scope, value) => assign(base(scope), key(scope), value, scope.run);
}

/** Of `base[index]` and `base.name`. */
function memberKey(given: KindOf<"MemberExpression" | "IndexExpression">, names: Names): Evaluate {
  return given.type === "IndexExpression" ? one(given.index, names) : () => given.identifier.name;
}

function functionStatement(given: KindOf<"FunctionDeclaration">, names: Names): Execute {
  const { identifier } = given;
  if (identifier === null) throw new LuaError("a function needs a name here");
  // A local one is known inside of itself, too.
  if (given.isLocal && identifier.type === "Identifier") names.declare(identifier.name);
  const store = assignment(identifier, names);
  const isMethod = identifier.type === "MemberExpression" && identifier.indexer === ":";
  const made = functionOf(given, names, isMethod);
  return (scope) => {
    store(scope, made(scope));
    return undefined;
  };
}

function functionOf(
  given: KindOf<"FunctionDeclaration">,
  outer: Names,
  isMethod = false,
): (scope: Scope) => LuaFunction {
  outer.work += CLOSURE_WORK;
  const names = outer.inner();
  if (isMethod) names.declare("self");
  let hasVarargs = false;
  for (const parameter of given.parameters)
    if (parameter.type === "Identifier") names.declare(parameter.name);
    else hasVarargs = true;
  const count = given.parameters.length - Number(hasVarargs) + Number(isMethod);
  const body = block(given.body, names);
  return (scope) => (args) => {
    const varargs = hasVarargs ? args.slice(count) : NOTHING;
    const own: Scope = { slots: args.slice(0, count), up: scope, run: scope.run, varargs };
    const signal = body(own);
    return Array.isArray(signal) ? signal : NOTHING;
  };
}

function branches(clauses: Kind<"IfStatement">["clauses"], names: Names): Execute {
  const made = clauses.map((clause) => ({
    condition: clause.type === "ElseClause" ? undefined : one(clause.condition, names),
    body: nested(clause.body, names),
  }));
  return (scope) => {
    for (const { condition, body } of made)
      if (condition === undefined || isTrue(condition(scope))) return body(scope);
    return undefined;
  };
}

/** The condition of `repeat` sees the locals of its body. */
function loop(given: Kind<"WhileStatement" | "RepeatStatement">, names: Names): Execute {
  const own = names.inner();
  const isWhile = given.type === "WhileStatement";
  const body = block(given.body, own);
  const before = names.work;
  const condition = one(given.condition, isWhile ? names : own);
  // Each turn evaluates the condition again.
  own.work += names.work - before;
  return (scope) => {
    while (!isWhile || isTrue(condition(scope))) {
      const turn = inner(scope);
      const signal = body(turn);
      if (signal !== undefined) return signal === BREAK ? undefined : signal;
      if (!isWhile && isTrue(condition(turn))) return undefined;
    }
    return undefined;
  };
}

function countingLoop(given: Kind<"ForNumericStatement">, names: Names): Execute {
  const bounds = [given.start, given.end, ...(given.step === null ? [] : [given.step])];
  names.work += BLOCK_WORK * bounds.length;
  const evaluated = bounds.map((bound) => one(bound, names));
  const own = names.inner();
  own.declare(given.variable.name);
  const body = block(given.body, own);
  return (scope) => {
    const [start, end, step = 1] = evaluated.map((bound) => {
      const value = numberOf(bound(scope), scope.run.meter);
      if (value === undefined) throw new LuaError("'for' needs numbers");
      return value;
    });
    for (let at = start!; step > 0 ? at <= end! : at >= end!; at += step) {
      const turn = inner(scope);
      turn.slots[0] = at;
      const signal = body(turn);
      if (signal !== undefined) return signal === BREAK ? undefined : signal;
    }
    return undefined;
  };
}

function iteratingLoop(given: Kind<"ForGenericStatement">, names: Names): Execute {
  const count = given.variables.length;
  const iterators = all(given.iterators, names);
  const own = names.inner();
  for (const { name } of given.variables) own.declare(name);
  const body = block(given.body, own);
  return (scope) => {
    const [next, state, first] = iterators(scope);
    let control = first;
    for (;;) {
      const values = called(next, [state, control], scope.run);
      control = values[0];
      if (control === undefined) return undefined;
      const turn = inner(scope);
      for (let at = 0; at < count; at++) turn.slots[at] = values[at];
      const signal = body(turn);
      if (signal !== undefined) return signal === BREAK ? undefined : signal;
    }
  };
}

/**
 * One value of each, and all that the last one has, unless it stands in parentheses.
 *
 * @param ownPairs of parentheses that belong to the list itself
 */
function all(expressions: readonly Expression[], names: Names, ownPairs = 0): EvaluateAll {
  const last = expressions.at(-1);
  if (last === undefined) return () => NOTHING;
  const first = expressions.slice(0, -1).map((given) => one(given, names));
  const isAlone = first.length === 0;
  const isSingle = pairsAround(names.source, last) > (isAlone ? ownPairs : 0);
  const rest = isSingle ? only(one(last, names)) : many(last, names);
  if (first.length === 0) return rest;
  return (scope) => {
    const values: LuaValue[] = [];
    for (const evaluate of first) values.push(evaluate(scope));
    const others = rest(scope);
    scope.run.meter.pay(others.length);
    for (const value of others) values.push(value);
    return values;
  };
}

function only(evaluate: Evaluate): EvaluateAll {
  return (scope) => [evaluate(scope)];
}

/** The syntax tree does not tell `(f())` from `f()`. */
function pairsAround(source: string, { range }: Expression & { range?: [number, number] }): number {
  let [start, end] = range ?? [0, 0];
  for (let pairs = 0; ; pairs++) {
    while (/\s/.test(source[start - 1] ?? "")) start--;
    while (/\s/.test(source[end] ?? "")) end++;
    if (source[--start] !== "(" || source[end++] !== ")") return pairs;
  }
}

function many(given: Expression, names: Names): EvaluateAll {
  switch (given.type) {
    case "VarargLiteral":
      return (scope) => scope.varargs;
    case "CallExpression":
      return call(given.base, all(given.arguments, names, 1), names);
    case "TableCallExpression":
      return call(given.base, all([given.arguments], names), names);
    case "StringCallExpression":
      return call(given.base, all([given.argument], names), names);
    default:
      return only(one(given, names));
  }
}

function call(base: Expression, args: EvaluateAll, names: Names): EvaluateAll {
  if (base.type === "MemberExpression" && base.indexer === ":") {
    const object = one(base.base, names);
    const { name } = base.identifier;
    names.work += 4;
    return (scope) => {
      const self = object(scope);
      return called(indexed(self, name, scope.run), [self, ...args(scope)], scope.run);
    };
  }
  const callee = one(base, names);
  return (scope) => called(callee(scope), args(scope), scope.run);
}

function one(given: Expression, names: Names): Evaluate {
  names.work++;
  switch (given.type) {
    case "Identifier":
      return variable(given.name, names);
    case "StringLiteral":
    case "NumericLiteral":
    case "BooleanLiteral": {
      const { value } = given;
      return () => value;
    }
    case "NilLiteral":
      return () => undefined;
    case "FunctionDeclaration":
      return functionOf(given, names);
    case "TableConstructorExpression":
      return tableOf(given, names);
    case "MemberExpression":
    case "IndexExpression": {
      const base = one(given.base, names);
      const key = memberKey(given, names);
      names.work++;
      return (scope) => indexed(base(scope), key(scope), scope.run);
    }
    case "UnaryExpression":
      return unary(given, names);
    case "BinaryExpression":
      return binary(given, names);
    case "LogicalExpression": {
      const left = one(given.left, names);
      const right = one(given.right, names);
      const goesOn = given.operator === "and";
      return (scope) => {
        const value = left(scope);
        return isTrue(value) === goesOn ? right(scope) : value;
      };
    }
    default: {
      const evaluate = many(given, names);
      return (scope) => evaluate(scope)[0];
    }
  }
}

function variable(name: string, names: Names): Evaluate {
  const place = names.find(name);
  if (place === undefined) {
    names.work += 1 + (name.length >> 4);
    return ({ run }) => run.global(name);
  }
  const { hops, index } = place;
  if (hops === 0) return (scope) => scope.slots[index];
  return (scope) => scopeAt(scope, hops).slots[index];
}

function tableOf(given: KindOf<"TableConstructorExpression">, names: Names): Evaluate {
  const listed: Expression[] = [];
  const keyed: (readonly [Evaluate, Evaluate])[] = [];
  for (const field of given.fields) {
    if (field.type === "TableValue") listed.push(field.value);
    else {
      const key = field.type === "TableKey" ? one(field.key, names) : () => field.key.name;
      keyed.push([key, one(field.value, names)]);
    }
  }
  const values = all(listed, names);
  return (scope) => {
    const { meter } = scope.run;
    const items = values(scope);
    meter.pay(TABLE_WORK + items.length);
    const table = new LuaTable(items);
    for (const [key, value] of keyed) rawSet(table, key(scope), value(scope), meter);
    return table;
  };
}

function unary({ operator, argument }: KindOf<"UnaryExpression">, names: Names): Evaluate {
  const value = one(argument, names);
  if (operator === "not") return (scope) => !isTrue(value(scope));
  if (operator === "#") return (scope) => lengthOf(value(scope));
  if (operator === "-")
    return (scope) => {
      const operand = value(scope);
      return negated(operand, operand, scope.run);
    };
  throw new LuaError(`the operator ${operator} is not a part of Lua 5.1`);
}

function binary(given: KindOf<"BinaryExpression">, names: Names): Evaluate {
  const { operator } = given;
  const left = one(given.left, names);
  const right = one(given.right, names);
  const compute = BINARY[operator];
  if (compute === undefined)
    throw new LuaError(`the operator ${operator} is not a part of Lua 5.1`);
  return (scope) => compute(left(scope), right(scope), scope.run);
}
