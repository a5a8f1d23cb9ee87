import type { Terminal } from "@xterm/xterm";
import { keep, kept } from "../lib/settings";
import { createStore } from "../lib/store";
import { type CursorLine, Predictor } from "./predictor";

/** Whether this browser's terminals show typed characters before the device echoes them. */
export const localEchoEnabled = createStore(kept("localEcho") !== "off");
localEchoEnabled.subscribe(() => keep("localEcho", localEchoEnabled.get() ? "on" : "off"));

/** How often, in milliseconds, predictions are checked for being overdue. */
const expiryCheck = 250;

/** Draws predictions over an opened terminal. They never enter its buffer, so a wrong one leaves no trace. */
export function showLocalEcho(term: Terminal): void {
	const predictor = new Predictor();
	const overlay = document.createElement("div");
	overlay.className = "term-prediction";
	overlay.setAttribute("aria-hidden", "true");
	term.element?.querySelector(".xterm-screen")?.append(overlay);

	let timer: ReturnType<typeof setTimeout> | undefined;
	const update = (): void => {
		const text = predictor.prediction(performance.now());
		drawPrediction(overlay, term, localEchoEnabled.get() ? text : "");

		clearTimeout(timer);
		if (predictor.isWaiting) {
			timer = setTimeout(update, expiryCheck);
		}
	};

	term.onData((text) => {
		predictor.typed(text, performance.now());
		update();
	});
	term.onWriteParsed(() => {
		predictor.observe(cursorLine(term), performance.now());
		update();
	});
}

function cursorLine(term: Terminal): CursorLine {
	const buffer = term.buffer.active;
	const row = buffer.baseY + buffer.cursorY;
	const line = buffer.getLine(row);
	const cells = Array.from({ length: term.cols }, (_, column) => {
		const cell = line?.getCell(column);
		// Concealed text is no echo.
		return cell === undefined || cell.isInvisible() !== 0 ? " " : cell.getChars().padEnd(1);
	});
	// A multiplexer fills the screen too, but a command that runs in it does not ask for bracketed paste.
	const isEditor = buffer.type === "alternate" && term.modes.bracketedPasteMode;
	return { row, column: buffer.cursorX, cells, needsPrompt: !isEditor && line?.isWrapped !== true };
}

function drawPrediction(overlay: HTMLElement, term: Terminal, text: string): void {
	if (text === "" || term.buffer.active.viewportY !== term.buffer.active.baseY) {
		overlay.textContent = "";
		return;
	}

	const { cursorX, cursorY } = term.buffer.active;
	const { fontFamily, fontSize, theme } = term.options;
	overlay.textContent = text.slice(0, term.cols - cursorX);
	Object.assign(overlay.style, {
		left: `${(100 * cursorX) / term.cols}%`,
		top: `${(100 * cursorY) / term.rows}%`,
		height: `${100 / term.rows}%`,
		fontFamily,
		fontSize: `${fontSize}px`,
		color: theme?.foreground,
		background: theme?.background,
		borderColor: theme?.cursor,
	});
}
