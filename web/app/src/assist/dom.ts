/** Makes an element. Strings among its children become text, never markup. */
export function element<Tag extends keyof HTMLElementTagNameMap>(
	tag: Tag,
	properties: Partial<HTMLElementTagNameMap[Tag]>,
	...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
	const made = Object.assign(document.createElement(tag), properties);
	made.append(...children);
	return made;
}

export const button = (label: string, onclick: () => void, className = ""): HTMLButtonElement => element("button", { type: "button", className, onclick }, label);

export function form(submit: () => void, ...children: Node[]): HTMLFormElement {
	const onsubmit = (event: Event): void => {
		event.preventDefault();
		submit();
	};
	return element("form", { className: "row", onsubmit }, ...children);
}

export const labelled = (label: string, field: HTMLElement): HTMLLabelElement => element("label", {}, element("span", {}, label), field);

/** Leaves an unchanged text alone, so that it stays selected and screen readers do not repeat it. */
export function setText(target: HTMLElement, text: string): void {
	if (target.textContent !== text) {
		target.textContent = text;
	}
}
