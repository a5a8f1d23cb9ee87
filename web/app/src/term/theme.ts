import { Unicode11Addon } from "@xterm/addon-unicode11";
import { type ITerminalOptions, type ITheme, Terminal } from "@xterm/xterm";
import "@xterm/xterm/css/xterm.css";
import { shownTheme } from "../lib/settings";
import { styleByScript } from "./styles";

const light: ITheme = {
	background: "#ffffff",
	foreground: "#1b2130",
	cursor: "#4650c8",
	cursorAccent: "#ffffff",
	selectionBackground: "#c9cef5",
	black: "#1b2130",
	red: "#b0241c",
	green: "#11703f",
	yellow: "#855000",
	blue: "#2f4fc4",
	magenta: "#8a2f9e",
	cyan: "#0b6a78",
	white: "#dfe3ea",
	brightBlack: "#5c6675",
	brightRed: "#d5443b",
	brightGreen: "#1f8a52",
	brightYellow: "#a56a0b",
	brightBlue: "#4668e0",
	brightMagenta: "#a84bbd",
	brightCyan: "#148695",
	brightWhite: "#ffffff",
};

const dark: ITheme = {
	background: "#0b0e14",
	foreground: "#dde2ec",
	cursor: "#8d96ff",
	cursorAccent: "#0b0e14",
	selectionBackground: "#33406e",
	black: "#1b2029",
	red: "#ff8177",
	green: "#5fd39a",
	yellow: "#ecc078",
	blue: "#82a5ff",
	magenta: "#d79bee",
	cyan: "#6fd3df",
	white: "#cfd6e2",
	brightBlack: "#7d8798",
	brightRed: "#ffa39b",
	brightGreen: "#86e3b4",
	brightYellow: "#f5d6a0",
	brightBlue: "#a6bfff",
	brightMagenta: "#e6bdf6",
	brightCyan: "#9be4ec",
	brightWhite: "#ffffff",
};

styleByScript();

/** A terminal in the console's font and colours, which follows the theme until unfollow is called. */
export function themedTerminal(options: ITerminalOptions): { term: Terminal; unfollow: () => void } {
	const theme = (): ITheme => (shownTheme.get() === "dark" ? dark : light);
	const term = new Terminal({
		fontFamily: 'ui-monospace, "SF Mono", "Cascadia Mono", "Noto Sans Mono", "DejaVu Sans Mono", monospace',
		fontSize: 13.5,
		lineHeight: 1.15,
		scrollback: 10_000,
		cursorBlink: false,
		minimumContrastRatio: 4.5,
		theme: theme(),
		allowProposedApi: true,
		...options,
	});
	// Programs count two cells for an emoji, and xterm's own table of Unicode 6 has one.
	term.loadAddon(new Unicode11Addon());
	term.unicode.activeVersion = "11";
	const unfollow = shownTheme.subscribe(() => {
		term.options.theme = theme();
	});
	return { term, unfollow };
}
