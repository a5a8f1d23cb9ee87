import { createElement, type ReactElement } from "react";
import { renderToString } from "react-dom/server";
import { expect, it } from "vitest";
import { later } from "../src/lib/later";

const Waiting = ({ failed }: { failed: boolean }): string => (failed ? "failed" : "wait");

it("a page that was fetched ahead is there at once", async () => {
	const Page = later(async () => ({ default: ({ args }: { args: string[] }): ReactElement => createElement("p", null, args[0]) }), Waiting);
	const shown = (): string => renderToString(createElement(Page, { args: ["here"] }));
	expect(shown()).toContain("wait");
	await Page.ahead();
	expect(shown()).not.toContain("wait");
	expect(shown()).toContain("here");
});

it("a page that cannot be fetched says so", async () => {
	const Page = later<object>(() => Promise.reject("the node is down"), Waiting);
	await Page.ahead();
	expect(renderToString(createElement(Page))).toBe("failed");
});
