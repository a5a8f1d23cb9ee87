import { type ClipboardEvent, type KeyboardEvent, type ReactElement, type ReactNode, useState } from "react";
import { useText } from "../text";
import { Button, Field } from "./parts";

interface Props {
	label: string;
	note?: ReactNode;
	value: string;
	set: (value: string) => void;
	required?: boolean;
	placeholder?: string;
	/** The value is no secret, or not yet. */
	plain?: boolean;
}

/** A copied password often brings its line end along. Several lines stay as they are. */
const withoutSoleLineEnd = (text: string): string => text.replace(/^([^\r\n]*)\r?\n$/, "$1");

/** A masked field for a password or a key. A password input would turn its line ends into spaces. */
export function SecretText({ label, note, value, set, plain, ...rest }: Props): ReactElement {
	const t = useText();
	const [shown, setShown] = useState(false);
	const lines = value.split("\n").length;
	const submitOnEnter = (e: KeyboardEvent<HTMLTextAreaElement>): void => {
		if (e.key === "Enter" && !e.shiftKey && !e.nativeEvent.isComposing && lines === 1) {
			e.preventDefault();
			const buttons = [...(e.currentTarget.form?.elements ?? [])].filter((element) => element instanceof HTMLButtonElement);
			buttons.find((button) => button.getAttribute("type") === "submit")?.click();
		}
	};
	// A text area would drop the carriage returns.
	const pasteWhole = (e: ClipboardEvent<HTMLTextAreaElement>): void => {
		const { selectionStart, selectionEnd, textLength } = e.currentTarget;
		const text = e.clipboardData.getData("text");
		if (selectionEnd - selectionStart === textLength && text.includes("\r")) {
			e.preventDefault();
			set(withoutSoleLineEnd(text));
		}
	};
	return (
		<Field label={label} note={note}>
			{(id, noteId) => (
				<div className="secret-text">
					<textarea
						id={id}
						aria-describedby={noteId}
						className={shown || plain ? "input mono" : "input mono masked"}
						rows={Math.min(lines, 6)}
						value={value}
						onChange={({ target, nativeEvent }) => {
							const isTyped = nativeEvent instanceof InputEvent && nativeEvent.inputType === "insertLineBreak";
							set(isTyped ? target.value : withoutSoleLineEnd(target.value));
						}}
						onKeyDown={submitOnEnter}
						onPaste={pasteWhole}
						autoComplete="off"
						autoCapitalize="off"
						autoCorrect="off"
						spellCheck={false}
						{...rest}
					/>
					{!plain && <Button look="plain" icon="eye" aria-label={t.common.unmask} aria-pressed={shown} onClick={() => setShown(!shown)} />}
				</div>
			)}
		</Field>
	);
}
