import { type ClipboardEvent, type ReactElement, useRef, useState } from "react";
import { useText } from "../text";
import { Button } from "../ui/parts";
import type { Shell } from "./shell";

const arrows = { "←": "D", "↓": "B", "↑": "A", "→": "C" };
const controls = ["A", "B", "C", "D", "E", "K", "L", "O", "R", "U", "W", "X", "Z", "]"];

/**
 * The keys that a phone's keyboard lacks, and a field for a line. Android's keyboards rewrite words
 * while they are typed, which a terminal gets twice, so the line is sent only when it is finished.
 */
export function TouchKeys({ shell, confirmPaste }: { shell: Shell; confirmPaste: (lines: string) => void }): ReactElement {
	const w = useText().terminal.touch;
	const field = useRef<HTMLInputElement>(null);
	const [control, setControl] = useState(false);
	const [secret, setSecret] = useState(false);
	const sendLineAnd = (key: string): void => {
		if (field.current !== null) {
			shell.term.input(field.current.value + key);
			field.current.value = "";
		}
		setControl(false);
		setSecret(false);
	};
	const sendArrow = (letter: string): void => sendLineAnd((shell.term.modes.applicationCursorKeysMode ? "\x1bO" : "\x1b[") + letter);
	// The field would join several lines into one command.
	const onPaste = (e: ClipboardEvent): void => {
		const text = e.clipboardData.getData("text/plain");
		if (/[\r\n]/.test(text.trimEnd())) {
			e.preventDefault();
			sendLineAnd("");
			confirmPaste(text);
		}
	};
	return (
		<form
			className="term-touch"
			onSubmit={(e) => {
				e.preventDefault();
				sendLineAnd("\r");
			}}
		>
			{control && (
				<div className="keys">
					{controls.map((letter) => (
						<Key key={letter} label={`^${letter}`} press={() => sendLineAnd(String.fromCharCode(letter.charCodeAt(0) & 0x1f))} />
					))}
				</div>
			)}
			<div className="keys">
				<Key label="Esc" press={() => sendLineAnd("\x1b")} />
				<Key label="Tab" press={() => sendLineAnd("\t")} />
				<Key label={w.control} pressed={control} press={() => setControl(!control)} />
				{Object.entries(arrows).map(([label, letter]) => (
					<Key key={label} label={label} press={() => sendArrow(letter)} />
				))}
			</div>
			<div className="line">
				<input
					ref={field}
					className="input mono"
					type={secret ? "password" : "text"}
					aria-label={w.line}
					placeholder={w.line}
					autoCapitalize="none"
					autoComplete="off"
					autoCorrect="off"
					spellCheck={false}
					enterKeyHint="send"
					onPaste={onPaste}
				/>
				<Key label={w.hide} pressed={secret} press={() => setSecret(!secret)} />
				<Key label={w.type} press={() => sendLineAnd("")} />
				<Key label="Enter" press={() => sendLineAnd("\r")} />
			</div>
		</form>
	);
}

/** A key leaves the focus in the field, so that the phone's keyboard stays open. */
function Key({ label, pressed, press }: { label: string; pressed?: boolean; press: () => void }): ReactElement {
	return (
		<Button look={pressed ? "main" : undefined} aria-pressed={pressed} onMouseDown={(e) => e.preventDefault()} onClick={press}>
			{label}
		</Button>
	);
}
