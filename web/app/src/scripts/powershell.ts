/** Reads the param() block at the beginning of a PowerShell script, for the fields of a job. It evaluates nothing. */

export interface PowerShellParameter {
	name: string;
	/** "opaque" types, such as a credential, cannot be made from an argument. A "list" gets one text. */
	kind: "text" | "integer" | "list" | "switch" | "bool" | "opaque";
	/** Mandatory in every parameter set. */
	required: boolean;
	/** Those of ValidateSet. */
	choices: string[];
	/** As it is written, without the quotes of a plain string. */
	defaultValue: string;
	help: string;
}

/** A word, a string or a mark, or a pair of brackets with the tokens between them. */
interface Token {
	/** Of a pair of brackets, the opening one. */
	text: string;
	start: number;
	end: number;
	inner: Token[];
}

// PowerShell takes typographic quotes for plain ones.
const single = "'\u2018-\u201b";
const double = '"\u201c-\u201e';
const tokenPattern = [
	String.raw`(\s+|\x60\r?\n|<#[^]*?(?:#>|$)|#[^\r\n]*)`, // what is skipped
	String.raw`@'[^]*?(?:\n'@|$)|@"[^]*?(?:\n"@|$)`,
	`[${single}](?:[^${single}]|[${single}]{2})*[${single}]?`,
	String.raw`[${double}](?:[^${double}\x60$]|\x60[^]|[${double}]{2}|\$\([^()]*\)|\$)*[${double}]?`,
	String.raw`\$\{[^}]*\}?|\$?[\p{L}\p{N}_][\p{L}\p{N}_.:]*|[^]`,
].join("|");

const closers = new Map([["(", ")"], ["[", "]"], ["{", "}"]]);

/** Yields the outermost tokens of a script, one at a time, so that only its beginning is read. */
function* tokensOf(script: string): Generator<Token> {
	const open: Token[] = [];
	for (const { 0: text, 1: skipped, index: start } of script.matchAll(new RegExp(tokenPattern, "guy"))) {
		if (skipped !== undefined) {
			continue;
		}
		let token: Token = { text, start, end: start + text.length, inner: [] };
		const innermost = open.at(-1);
		if (closers.has(text)) {
			open.push(token);
			continue;
		}
		if (innermost !== undefined && text === closers.get(innermost.text)) {
			token = { ...innermost, end: token.end };
			open.pop();
		}

		const parent = open.at(-1);
		if (parent === undefined) {
			yield token;
		} else {
			parent.inner.push(token);
		}
	}
}

/** The tokens inside the script's own param(). Only comments, attributes and using statements may come before it. */
function paramBlockOf(script: string): Token[] {
	let skipUntil = 0;
	let isAfterKeyword = false;
	for (const token of tokensOf(script)) {
		const word = token.text.toLowerCase();
		if (isAfterKeyword) {
			return word === "(" ? token.inner : [];
		}
		if (token.start < skipUntil || word === "[") {
			continue;
		}
		if (word === "using") {
			skipUntil = token.start + script.slice(token.start).search(/[\n;]|$/) + 1;
			continue;
		}
		if (word !== "param") {
			return [];
		}
		isAfterKeyword = true;
	}
	return [];
}

function splitAtCommas(tokens: Token[]): Token[][] {
	const parts: Token[][] = [[]];
	for (const token of tokens) {
		if (token.text === ",") {
			parts.push([]);
		} else {
			parts.at(-1)?.push(token);
		}
	}
	return parts.filter((part) => part.length > 0);
}

/** The source text of some tokens, or the content if they are one string. */
function textOf(tokens: Token[], script: string): string {
	const text = script.slice(tokens[0]?.start ?? 0, tokens.at(-1)?.end ?? 0);
	const quotes = [single, double].find((marks) => new RegExp(`^[${marks}]`).test(text));
	return quotes === undefined || tokens.length > 1 ? text : text.slice(1, -1).replace(new RegExp(`([${quotes}])[${quotes}]`, "g"), "$1");
}

/** The arguments of each attribute of a name, such as Parameter. */
function attributesOf(brackets: Token[], name: string): Token[][][] {
	const isNamed = (token: Token | undefined): boolean => token?.text.toLowerCase().replace(/^.*\.|attribute$/g, "") === name;
	return brackets.flatMap(({ inner: [first, second] }) => (isNamed(first) && second?.text === "(" ? [splitAtCommas(second.inner)] : []));
}

/** The value of a named argument. One without a value is "$true". */
function namedValue(args: Token[][], name: string, script: string): string | undefined {
	const arg = args.find(([first]) => first?.text.toLowerCase() === name);
	return arg && (arg.length === 1 ? "$true" : textOf(arg.slice(2), script));
}

function kindOf(brackets: Token[]): PowerShellParameter["kind"] {
	const [name, suffix] = brackets.findLast(({ inner }) => inner[1]?.text !== "(")?.inner ?? [];
	const type = name?.text.toLowerCase().replace(/^.*\./, "") ?? "";
	if (type === "switch" || type === "switchparameter") {
		return "switch";
	}
	if (["securestring", "pscredential", "hashtable", "scriptblock"].includes(type)) {
		return "opaque";
	}
	if (type === "array" || (suffix?.text === "[" && suffix.inner.length === 0)) {
		return "list";
	}
	if (/^(u?int(16|32|64)?|long)$/.test(type)) {
		return "integer";
	}
	return type === "bool" || type === "boolean" ? "bool" : "text";
}

/** The first paragraph of each .PARAMETER section of comment-based help, by the name in lower case. */
function helpOf(script: string): Map<string, string> {
	const sections = script.matchAll(/^[ \t]*\.PARAMETER[ \t]+[-$]?(\w+)[ \t]*\r?\n((?:[ \t]*[^\s.#].*\r?\n)+)/gim);
	return new Map(Array.from(sections, ([, name = "", text = ""]) => [name.toLowerCase(), text.trim().replace(/\s+/g, " ")]));
}

export function parametersOf(script: string): PowerShellParameter[] {
	const declarations = splitAtCommas(paramBlockOf(script));
	const help = declarations.length === 0 ? undefined : helpOf(script);
	const seen = new Set<string>();
	return declarations.flatMap((tokens): PowerShellParameter[] => {
		const at = tokens.findIndex((token) => token.text !== "[");
		// A machine passes on only such names as names.
		const name = /^\$\{?([A-Za-z_]\w*)\}?$/.exec(tokens[at]?.text ?? "")?.[1];
		if (name === undefined || seen.has(name.toLowerCase())) {
			return [];
		}
		seen.add(name.toLowerCase());

		const brackets = tokens.slice(0, at);
		const settings = attributesOf(brackets, "parameter");
		const isAlwaysMandatory = (args: Token[][]): boolean => /^(\$true|1)$/i.test(namedValue(args, "mandatory", script) ?? "") && namedValue(args, "parametersetname", script) === undefined;
		const allowed = attributesOf(brackets, "validateset")[0] ?? [];
		return [
			{
				name,
				kind: kindOf(brackets),
				required: settings.some(isAlwaysMandatory),
				choices: allowed.filter((arg) => arg[0]?.text !== "[" && arg[1]?.text !== "=").map((arg) => textOf(arg, script)),
				defaultValue: textOf(tokens.slice(at + 2), script),
				help: help?.get(name.toLowerCase()) ?? namedValue(settings.flat(), "helpmessage", script) ?? "",
			},
		];
	});
}
