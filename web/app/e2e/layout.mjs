// Finds what a person cannot read or press on a page, by the boxes that the browser has laid out.

/** Lists the page's cut texts, broken words, texts that are set one word to a line, and hidden buttons. */
export function layoutFaults(page) {
	return page.evaluate(() => {
		// People expect to swipe or scroll these sideways.
		const scrollsSideways = "[role=tablist], .tabs, .matrix, pre";
		// These lay out their own text, are only read aloud, or are copied and not read.
		const exempt = ".only-read, .skip, .xterm, .cm-editor, .uplot, svg, select, textarea, .find, .command";
		// Nothing may reach out of these, although they do not clip it.
		const frames = "td, th, [role=cell], [role=columnheader], .card, .btn, .badge, .top";

		/** Tells whether a rectangle inside the element is hidden in part, or reaches out of its frame. */
		function isCut(rect, element) {
			let scrollsDown = false;
			for (let box = element; box !== null; box = box.parentElement) {
				const style = getComputedStyle(box);
				const bounds = box.getBoundingClientRect();
				if (box.matches(scrollsSideways) || style.clipPath !== "none") {
					return false;
				}
				if (style.display === "inline" || style.display === "contents") {
					continue;
				}
				scrollsDown ||= ["auto", "scroll"].includes(style.overflowY);
				const confines = style.overflowX !== "visible" || box.matches(frames);
				const outAtSide = rect.right > bounds.right + 1 || rect.left < bounds.left - 1;
				const outBelow = !scrollsDown && rect.bottom > bounds.bottom + 3;
				if (confines && (outAtSide || outBelow)) {
					return true;
				}
			}
			return false;
		}

		function rectsOf(node, start, end) {
			const range = document.createRange();
			range.setStart(node, start);
			range.setEnd(node, end);
			return [...range.getClientRects()].filter((rect) => rect.width > 0);
		}

		const lineCount = (rects) => new Set(rects.map((rect) => Math.round(rect.top))).size;
		const faults = new Set();

		const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
		while (walker.nextNode()) {
			const node = walker.currentNode;
			const element = node.parentElement;
			if (node.data.trim() === "" || element.closest(exempt) || !element.checkVisibility()) {
				continue;
			}
			const text = node.data.trim().slice(0, 80);
			// The space at the end of a line may hang over the edge.
			const printed = [...node.data.matchAll(/\S+/g)].flatMap(({ 0: run, index }) => rectsOf(node, index, index + run.length));
			if (printed.some((rect) => isCut(rect, element))) {
				faults.add(`cut: ${text}`);
			}
			// A line may end at a hyphen, and anywhere in an ID, a key or an address.
			const words = [...node.data.matchAll(/[\p{L}\p{N}]+/gu)];
			for (const { 0: word, index } of words) {
				const isCode = element.closest("code, .mono") !== null || word.length > 30;
				if (!isCode && lineCount(rectsOf(node, index, index + word.length)) > 1) {
					faults.add(`broken word: ${word} in ${text}`);
				}
			}
			const rects = rectsOf(node, 0, node.length);
			const lines = lineCount(rects);
			const widest = Math.max(...rects.map((rect) => rect.width));
			if (lines >= 3 && words.length < 2 * lines && widest < 110) {
				faults.add(`one word to a line: ${text}`);
			}
		}

		for (const control of document.querySelectorAll("button, a.btn, select, input")) {
			const isShown = control.checkVisibility() && control.closest(".only-read, .xterm") === null;
			if (isShown && isCut(control.getBoundingClientRect(), control.parentElement)) {
				faults.add(`hidden button: ${control.getAttribute("aria-label") ?? control.textContent}`);
			}
		}
		return [...faults];
	});
}
