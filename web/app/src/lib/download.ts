/** Hands a file to the browser to be saved. It has no type that a browser would show, so it never runs in the console's origin. */
export function download(name: string, content: Uint8Array | Blob): void {
	const link = document.createElement("a");
	link.href = URL.createObjectURL(new Blob([content.slice()], { type: "application/octet-stream" }));
	link.download = name;
	link.click();
	setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
