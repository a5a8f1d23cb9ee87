/** How a text file is stored, so that it can be saved the same way. */
export interface Format {
	encoding: "UTF-8" | "UTF-16LE" | "UTF-16BE" | "ISO-8859-1";
	bom: boolean;
	/** With mixed line ends, each carriage return stays in the text. */
	lineEnd: "LF" | "CRLF" | "CR" | "mixed";
}

const lineEnds = { LF: "\n", CRLF: "\r\n", CR: "\r" };

/** A file's text with "\n" between lines; undefined if it is not text. */
export function decodeText(bytes: Uint8Array): { text: string; format: Format } | undefined {
	const mark = bytes.subarray(0, 2).join();
	let encoding: Format["encoding"] = mark === "255,254" ? "UTF-16LE" : mark === "254,255" ? "UTF-16BE" : "UTF-8";
	let text: string;
	try {
		text = new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
	} catch {
		// One character for each byte: whatever the encoding is, untouched bytes stay.
		encoding = "ISO-8859-1";
		text = Array.from(bytes, (b) => String.fromCharCode(b)).join("");
	}
	if (text.includes("\0")) {
		return undefined;
	}
	const bom = text.startsWith("\ufeff");
	const found = new Set(text.match(/\r\n?|\n/g));
	const lineEnd = found.size > 1 ? "mixed" : found.has("\r\n") ? "CRLF" : found.has("\r") ? "CR" : "LF";
	text = text.slice(bom ? 1 : 0);
	return { text: lineEnd === "mixed" ? text : text.replace(/\r\n?/g, "\n"), format: { encoding, bom, lineEnd } };
}

/** The first character that the format cannot store. */
export function unstorable(text: string, format: Format): string | undefined {
	return format.encoding === "ISO-8859-1" ? /[^\0-\xff]/u.exec(text)?.[0] : undefined;
}

export function encodeText(edited: string, { encoding, bom, lineEnd }: Format): Uint8Array {
	const text = (bom ? "\ufeff" : "") + (lineEnd === "mixed" ? edited : edited.replace(/\r\n?|\n/g, lineEnds[lineEnd]));
	if (encoding === "UTF-8") {
		return new TextEncoder().encode(text);
	}
	if (encoding === "ISO-8859-1") {
		return Uint8Array.from(text, (c) => c.charCodeAt(0));
	}
	const units = new DataView(new ArrayBuffer(text.length * 2));
	for (let i = 0; i < text.length; i++) {
		units.setUint16(i * 2, text.charCodeAt(i), encoding === "UTF-16LE");
	}
	return new Uint8Array(units.buffer);
}
