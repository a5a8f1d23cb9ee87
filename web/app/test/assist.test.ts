import { expect, it } from "vitest";
import { browserOf, systemOf } from "../src/assist/useragent";
import { fieldsOf, plainLine, wordsIn } from "../src/assist/words";

it("four words are found as people type and paste them", () => {
	for (const text of ["Zoo, Taxi, Kiwi, Neon.", "#zoo%20taxi%20kiwi%20neon", "https://a.example/?x=y#zoo-taxi-kiwi-neon)", "zoo–taxi\u00a0kiwi\nneon "]) {
		expect(wordsIn(text)).toBe("zoo-taxi-kiwi-neon");
	}
	expect(["", "zoo taxi kiwi", "zoo taxi kiwi neon bus"].map(wordsIn)).toEqual([undefined, undefined, undefined]);
});

it("what the other browser sends stays harmless", () => {
	expect(plainLine(" a\u202egpj.exe\r\nb\u001b ")).toBe("agpj.exe b");
	expect(["null", "7", "{", new ArrayBuffer(1)].map(fieldsOf)).toEqual([{}, {}, {}, {}]);
});

it("no frozen version is reported, and an iPad is no Mac", () => {
	const mac = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.0 Safari/605.1.15";
	const samsung = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) SamsungBrowser/28.0 Chrome/130.0.0.0 Safari/537.36";
	expect([mac, samsung, "curl"].map(browserOf)).toEqual(["Safari 26", "Samsung Internet 28", ""]);
	expect(systemOf(mac, false, {})).toEqual({ kind: "laptop", system: "macOS", model: "" });
	expect(systemOf(mac, true, {})).toEqual({ kind: "tablet", system: "iPadOS", model: "iPad" });
	expect(systemOf(samsung, true, {})).toEqual({ kind: "tablet", system: "Android", model: "" });
});
