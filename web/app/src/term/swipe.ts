import type { Terminal } from "@xterm/xterm";

/** Lets a finger scroll the terminal's history, which xterm 6.0 does only for a wheel. */
export function scrollBySwiping(host: HTMLElement, term: Terminal): void {
	let fromY = 0;
	host.style.touchAction = "pinch-zoom";
	host.addEventListener("pointerdown", (e) => {
		fromY = e.clientY;
	});
	host.addEventListener("pointermove", (e) => {
		const lineHeight = host.clientHeight / term.rows;
		const lines = Math.trunc((fromY - e.clientY) / lineHeight);
		if (e.pointerType === "touch" && lines !== 0) {
			host.setPointerCapture(e.pointerId); // scrolling replaces the text under the finger
			fromY -= lines * lineHeight;
			term.scrollLines(lines);
		}
	});
}
