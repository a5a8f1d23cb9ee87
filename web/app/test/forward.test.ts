import { expect, it } from "vitest";
import { ownAddress, pageUrl, targetsOf } from "../src/forward/address";
import { valueSaid } from "../src/lib/values";
import { de } from "../src/text/de";
import { en } from "../src/text/en";

it("suggests each TCP listener that may serve a page once", () => {
	const on = (address: string, port: number, protocol = "tcp") => ({ protocol, address, port, program: "" });
	const targets = targetsOf([on("::1", 8443), on("0.0.0.0", 80), on("::", 80), on("192.0.2.7", 80), on("::", 22), on("::", 443, "udp")]);
	expect(targets.map((x) => [x.host, x.port, x.https])).toEqual([
		["", 80, false],
		["192.0.2.7", 80, false],
		["", 8443, true],
	]);
	expect(targetsOf([{ ...on("::1", 7780), program: "warren" }])).toEqual([]);
});

it("never gives a page the console's address, nor the broadcast address", () => {
	expect(ownAddress(Uint8Array.of(0, 0, 0))).toBe("127.1.1.1");
	expect(ownAddress(Uint8Array.of(253, 254, 255))).toBe("127.254.1.2");
});

it("opens a page where its forward listens", () => {
	expect(pageUrl({ bind: "127.4.5.6", port: 4000 }, false)).toBe("http://127.4.5.6:4000/");
	expect(pageUrl({ bind: "::1", port: 4000 }, true)).toBe("https://[::1]:4000/");
});

it("names forwards in the audit log and in changes of access", () => {
	expect(valueSaid({ name: "verb", value: "forward" }, de)).toBe("Portweiterleitung");
	expect(en.edit.gains("kim", "forward tcp:80", 1, false)).toBe("kim may now forward ports (tcp:80) on 1 more machine");
	expect(de.edit.gains("kim", "forward tcp:80", 1, false)).toContain("Ports weiterleiten (tcp:80)");
});
