/**
 * Finds the conditions of a source file, and the mutants that force each of them to be true or false.
 *
 * | Condition                                                        | Forced to                                     |
 * |------------------------------------------------------------------|-----------------------------------------------|
 * | An operand of `&&`, or of `||`                                   | true, or false: the operand is removed        |
 * | The test of a `while`, or of an `if` that only throws or leaves  | false: the statement is removed               |
 * | Any other test, and a predicate that is returned or stored       | both, less the value that its operands cover  |
 *
 * Arguments of `invariant` are left alone, since no correct program can tell whether they are there.
 */
import { hash } from "node:crypto";
import { type ESTree, parseSync } from "rolldown/utils";

export type Mutant = {
  readonly file: string;
  readonly line: number;
  /** The named functions and classes around it, the outermost first. */
  readonly scopes: readonly string[];
  /** Such as `collect: isOld → true`. It is unique in the file, and outlasts edits elsewhere. */
  readonly name: string;
  readonly forced: boolean;
  /** Changes with the text of the function around it. */
  readonly version: string;
  /** The number by which the probe selects it: twice its condition's number, plus one if it forces true. */
  readonly id: number;
};

type Node = ESTree.Node;
type Scope = { readonly name: string; readonly node: Node };
type Condition = { readonly scopes: readonly Scope[]; readonly forced: Set<boolean> };

const nameCharsMax = 90;
const comparisons = new Set(["===", "!==", "==", "!=", "<", "<=", ">", ">=", "in", "instanceof"]);
const predicateName = /^(?:is|has|may|can|some$|every$|includes$|startsWith$|endsWith$|equals$)/;
const takesPredicate = /^(?:filter|some|every|find(?:Last)?(?:Index)?)$/;

export const keyOf = ({ file, name }: Mutant): string => `${file} ${name}`;
export const shortHash = (content: string | Uint8Array): string =>
  hash("sha256", content).slice(0, 12);

/** Numbers the conditions from `first` on, and wraps each in a call of `$probe`. The lines of the text keep their numbers. */
export function instrument(
  file: string,
  text: string,
  first: number,
): { text: string; mutants: Mutant[]; conditions: number } {
  const conditions = [...findConditions(file, text)].toSorted(
    ([a], [b]) => a.start - b.start || b.end - a.end,
  );
  const lineStarts = [0, ...Array.from(text.matchAll(/\n/g), ({ index }) => index + 1)];
  const uses = new Map<string, number>();
  const mutants = conditions.flatMap(([node, { scopes, forced: values }], index) => {
    const scope = scopes.at(-1);
    const source = text.slice(node.start, node.end).replaceAll(/\s+/g, " ");
    const label = `${scope?.name ?? "module"}: ${source.slice(0, nameCharsMax).trimEnd()}`;
    const use = (uses.get(label) ?? 0) + 1;
    uses.set(label, use);
    const line = lineStarts.findLastIndex((start) => start <= node.start) + 1;
    const version = shortHash(scope ? text.slice(scope.node.start, scope.node.end) : text);
    return Array.from(values, (forced) => ({
      file,
      line,
      scopes: scopes.map(({ name }) => name),
      name: `${label}${use > 1 ? ` (${use})` : ""} → ${forced}`,
      forced,
      version,
      id: 2 * (first + index) + Number(forced),
    }));
  });
  const insertions = conditions
    .flatMap(([{ start, end }], index) => [
      { at: start, code: ` $probe(${first + index}, (` },
      { at: end, code: "))" },
    ])
    .toSorted((a, b) => a.at - b.at);
  const pieces = insertions.map(({ at, code }, index) => {
    return text.slice(insertions[index - 1]?.at ?? 0, at) + code;
  });
  const rest = text.slice(insertions.at(-1)?.at ?? 0);
  return { text: pieces.join("") + rest, mutants, conditions: conditions.length };
}

function findConditions(file: string, text: string): Map<Node, Condition> {
  const { program, errors } = parseSync(file, text, { preserveParens: false });
  if (errors[0]) throw new Error(`${file}: ${errors[0].message}`);
  const conditions = new Map<Node, Condition>();
  /** The expressions whose mutants are settled, because they are part of a larger condition. */
  const settled = new Set<Node>();

  function force(node: Node, values: readonly boolean[], scopes: readonly Scope[]): void {
    if (settled.has(node) || node.type === "Literal") return;
    settled.add(node);
    if (values.length > 0) conditions.set(node, { scopes, forced: new Set(values) });
    if (node.type === "UnaryExpression" && node.operator === "!") force(node.argument, [], scopes);
    if (!isChain(node)) return;
    for (const side of [node.left, node.right]) {
      const isSameChain = isChain(side) && side.operator === node.operator;
      force(side, isSameChain ? [] : [node.operator === "&&"], scopes);
    }
  }

  function visit(node: Node, outer: readonly Scope[], returnsBoolean: boolean): void {
    if (node.type === "CallExpression" && lastName(node.callee) === "invariant") return;
    const name = scopeName(node, outer.length === 0);
    const scopes = name === undefined ? outer : [...outer, { name, node }];
    for (const [test, values] of decisionsOf(node, returnsBoolean)) {
      const covered = isChain(test) ? test.operator === "&&" : undefined;
      force(
        test,
        values.filter((value) => value !== covered),
        scopes,
      );
    }
    // As in `...(isSet && { field })`, whose right side is a value.
    if (isChain(node) && node.operator === "&&") force(node.left, [true], scopes);
    const isBoolean = isFunction(node) ? declaresBoolean(node) : returnsBoolean;
    for (const child of childrenOf(node)) visit(child, scopes, isBoolean);
  }

  visit(program, [], false);
  return conditions;
}

/** Returns the expressions on which this node decides, each with the values to force. */
function decisionsOf(node: Node, returnsBoolean: boolean): [Node, boolean[]][] {
  const both = [true, false];
  if (node.type === "IfStatement")
    return [[node.test, node.alternate === null && onlyLeaves(node.consequent) ? [false] : both]];
  if (node.type === "ConditionalExpression") return [[node.test, both]];
  if (node.type === "WhileStatement" || node.type === "DoWhileStatement")
    return [[node.test, [false]]];
  if (node.type === "ForStatement") return node.test ? [[node.test, []]] : [];
  if (node.type === "ReturnStatement")
    return node.argument && returnsBoolean ? [[node.argument, both]] : [];
  if (node.type === "ArrowFunctionExpression")
    return node.expression && declaresBoolean(node) ? [[node.body, both]] : [];
  if (node.type === "CallExpression" && takesPredicate.test(lastName(node.callee))) {
    const [callback] = node.arguments;
    const isInline = callback?.type === "ArrowFunctionExpression" && callback.expression;
    return isInline ? [[callback.body, both]] : [];
  }
  const isOperator = node.type.endsWith("aryExpression") || isChain(node);
  return isOperator && isPredicate(node) ? [[node, both]] : [];
}

function onlyLeaves(statement: Node): boolean {
  if (statement.type === "BlockStatement")
    return statement.body.length > 0 && onlyLeaves(statement.body.at(-1)!);
  if (statement.type === "ReturnStatement") return statement.argument === null;
  return /^(?:Throw|Continue|Break)Statement$/.test(statement.type);
}

/** Judges by operators and names, since the parser knows no types. */
function isPredicate(node: Node): boolean {
  if (node.type === "BinaryExpression") return comparisons.has(node.operator);
  if (node.type === "UnaryExpression") return node.operator === "!";
  if (node.type === "AwaitExpression") return isPredicate(node.argument);
  if (isChain(node))
    return isPredicate(node.right) || (node.operator === "||" && isPredicate(node.left));
  return predicateName.test(lastName(node.type === "CallExpression" ? node.callee : node));
}

function isChain(node: Node): node is ESTree.LogicalExpression & { operator: "&&" | "||" } {
  return node.type === "LogicalExpression" && node.operator !== "??";
}

function isFunction(node: Node): node is ESTree.Function | ESTree.ArrowFunctionExpression {
  return /^(?:FunctionDeclaration|(?:Arrow)?FunctionExpression)$/.test(node.type);
}

function declaresBoolean({
  returnType,
}: ESTree.Function | ESTree.ArrowFunctionExpression): boolean {
  const type = returnType?.typeAnnotation.type;
  return type === "TSBooleanKeyword" || type === "TSTypePredicate";
}

function lastName(node: Node): string {
  if (node.type === "MemberExpression") return lastName(node.property);
  return node.type === "Identifier" || node.type === "PrivateIdentifier" ? node.name : "";
}

function scopeName(node: Node, isTopLevel: boolean): string | undefined {
  if (node.type === "FunctionDeclaration" || node.type === "ClassDeclaration") return node.id?.name;
  if (node.type === "MethodDefinition" || node.type === "PropertyDefinition")
    return lastName(node.key) || undefined;
  if (node.type === "Property" && isFunction(node.value)) return lastName(node.key) || undefined;
  if (node.type === "VariableDeclarator" && node.init && (isTopLevel || isFunction(node.init)))
    return lastName(node.id) || undefined;
  return undefined;
}

function childrenOf(node: Node): Node[] {
  const children: Node[] = [];
  for (const value of Object.values(node)) {
    if (typeof value !== "object") continue;
    for (const child of Array.isArray(value) ? value : [value])
      if (child?.type) children.push(child);
  }
  return children;
}
