import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { describe, expect, it } from "vitest";
import { outcomes, problemOf, refusal } from "../src/api/fault";
import { outcomeOf } from "../src/api/outcome";
import { FaultSchema } from "../src/gen/fault_pb";
import { de } from "../src/text/de";
import { en } from "../src/text/en";
import { errorLine, errorWords } from "../src/text/error";

function failure(kind: string, code = "", more: { partial?: boolean; hint?: string; args?: string[] } = {}): ConnectError {
	const said = code === "" ? undefined : { code, args: more.args ?? [] };
	const value = create(FaultSchema, { kind, said, hint: more.hint, partial: more.partial });
	return new ConnectError("revision 5 is in force, not 4", Code.Internal, undefined, [{ desc: FaultSchema, value }]);
}

const cutOff = (): ConnectError => ConnectError.from(new TypeError("Failed to fetch"));

describe("the outcome of a change that has failed", () => {
	it("is that nothing has changed, if the node has refused or has reached no controller", () => {
		for (const error of [failure("invalid"), failure("conflict", "changed-meanwhile"), failure("unavailable", "no-controller"), failure("unavailable", "no-leader")]) {
			expect(outcomeOf(error)).toBe("unchanged");
		}
	});
	it("is unknown without an answer, and after a defect", () => {
		for (const error of [cutOff(), failure("unavailable"), failure("unavailable", "in-doubt"), failure("internal")]) {
			expect(outcomeOf(error)).toBe("unknown");
		}
	});
	it("is partial if the node had committed something", () => {
		expect(outcomeOf(failure("unavailable", "no-controller", { partial: true }))).toBe("partial");
	});
});

describe("the words of an error", () => {
	it("keep the node's own under the details, folded away", () => {
		const words = errorWords(problemOf(failure("conflict", "changed-meanwhile")), de);
		expect(words).toMatchObject({ what: "Jemand anderes hat dies inzwischen geändert.", details: "revision 5 is in force, not 4", needsDetails: false });
	});
	it("do not advise another attempt while the outcome is unknown", () => {
		const error = cutOff();
		outcomes.set(error, "unknown");
		expect(errorWords(problemOf(error), en)).toMatchObject({ what: en.errors.noNode[0], next: en.errors.outcomes.unknown, needsDetails: false });
	});
	it("unfold the details where only they say what is wrong", () => {
		expect(errorLine(problemOf(failure("invalid", "bad-receiver", { args: ["expected a URL"] })), en)).toBe("A value for the receivers cannot be used. (expected a URL)");
		expect(errorWords(problemOf(failure("invalid", "of-a-later-version", { hint: "warren devices" })), en)).toMatchObject({ details: "revision 5 is in force, not 4", needsDetails: true });
	});
	it("are the page's own where it has refused by itself", () => {
		expect(errorWords(problemOf(refusal("Zu lang.")), de)).toMatchObject({ what: "Zu lang.", next: "", details: "" });
	});
});
