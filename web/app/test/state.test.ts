import { expect, test } from "vitest";
import { stateOf, stateWord, toneOf } from "../src/lib/state";
import { en } from "../src/text/en";

const desk = { online: false, revoked: false, state: "offline", role: "device", asleep: true, mayBeOff: true };

test("a machine that sleeps is offline, and that is a fault only where the node says that it has to be up", () => {
	expect([stateOf(desk), stateWord(desk, en), toneOf(desk)]).toEqual(["offline", "asleep", "off"]);
	expect(toneOf({ ...desk, mayBeOff: false })).toBe("bad");
	expect(toneOf({ ...desk, asleep: false, mayBeOff: false })).toBe("bad");
	expect(toneOf({ ...desk, asleep: false })).toBe("off");
	expect(stateWord({ ...desk, online: true }, en)).toBe("online");
});
