import { expect, test } from "vitest";
import { argumentsPattern, joinArguments, splitArguments } from "../src/scripts/arguments";
import { parametersOf } from "../src/scripts/powershell";

/** Seeded texts made of the given pieces. */
function* textsOf(pieces: string[], count: number): Generator<string> {
	let seed = 75;
	const random = (n: number): number => (seed = (seed * 48_271) % 2_147_483_647) % n;
	for (let i = 0; i < count; i++) {
		yield Array.from({ length: random(30) }, () => pieces[random(pieces.length)]).join("");
	}
}

test("a line of arguments has quotes, and no escapes", () => {
	expect(splitArguments(String.raw` -Path "C:\Program Files\" 'say "hi"' a"b c"d "" $HOME `)).toEqual(["-Path", "C:\\Program Files\\", 'say "hi"', "ab cd", "", "$HOME"]);
	expect(["O'Brien", `"O'Brien"`].map((line) => new RegExp(`^(?:${argumentsPattern})$`, "v").test(line))).toEqual([false, true]);
});

test("any arguments come back from their line", () => {
	for (const text of textsOf(["a", " ", '"', "'", "\\", "|", "$1", "ü", "\t"], 2000)) {
		const args = text.split("|");
		expect(splitArguments(joinArguments(args))).toEqual(args);
	}
});

const script = `\ufeff#Requires -Version 5.1
using namespace System.IO
<#
.SYNOPSIS
    Not this param($Wrong).
.PARAMETER Path
    Where to look,
    and no deeper.
#>
[CmdletBinding(DefaultParameterSetName = 'A')]
Param (
    [Parameter(Mandatory = $true, Position = 0)] [string] $Path, # a comment with ), and '
    [ValidateSet('Low', "it's high", 3, IgnoreCase = $false)][string]$Level = 'Low',
    [Parameter(Mandatory, ParameterSetName = "B", HelpMessage = 'Don''t ask')][switch]$Force,
    [bool]$Keep = $true,
    [string[]]$Names = @('a', "b)"),
    [PSCredential]$Login,
    [int]\${Days} = (Get-Date).Day + 1
)
function Inner { param($Hidden) }
`;

test.each([["LF", script], ["CRLF", script.replaceAll("\n", "\r\n")]])("a param() block with %s gives its parameters", (_, text) => {
	const plain = { kind: "text", required: false, choices: [], defaultValue: "", help: "" };
	expect(parametersOf(text)).toEqual([
		{ ...plain, name: "Path", required: true, help: "Where to look, and no deeper." },
		{ ...plain, name: "Level", choices: ["Low", "it's high", "3"], defaultValue: "Low" },
		{ ...plain, name: "Force", kind: "switch", help: "Don't ask" },
		{ ...plain, name: "Keep", kind: "bool", defaultValue: "$true" },
		{ ...plain, name: "Names", kind: "list", defaultValue: `@('a', "b)")` },
		{ ...plain, name: "Login", kind: "opaque" },
		{ ...plain, name: "Days", kind: "integer", defaultValue: "(Get-Date).Day + 1" },
	]);
});

test("a function's block, an unclosed one and another language give no parameters", () => {
	const scripts = ["function F { param($A) }", "Write-Host 1\nparam($A)", "param($A, ", "#!/bin/sh\n[ -f x ] && param=1", ""];
	expect(scripts.flatMap(parametersOf)).toEqual([]);
});

test("no text breaks the reader, and every name can be passed on", () => {
	for (const text of textsOf(["(", ")", "[", "]", ",", "$a", "$b", "=", "'", '"', "#", "<#", "\n", "`", "@'", "${", "}", "switch", "$ä"], 3000)) {
		for (const { name } of parametersOf(`param(${text})`)) {
			expect(name).toMatch(/^[A-Za-z_]\w*$/);
		}
	}
});
