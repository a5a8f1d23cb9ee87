/**
 * Keeps the keyboard where the work is. Browsers drop the focus to the body when the element that has
 * it is removed or disabled, and the next Tab then begins at the top of the page.
 */

/** The parts of a page that can stand in for a control inside them. */
const regions = "[role=dialog], li, tr, form, .card, .page, main";

/** Where the keys of the terminal or the desktop go, if the page shows one. */
const workSurface = (): HTMLElement | null => document.querySelector(".term-view .xterm-helper-textarea, .desk-keys");

/** An element and the regions around it, from the inside out. It outlasts their removal. */
export type Trail = readonly HTMLElement[];

export function trailOf(element: Element | null): Trail {
	const trail: HTMLElement[] = [];
	for (let at = element; at instanceof HTMLElement && at !== document.body; at = at.parentElement?.closest(regions) ?? null) {
		trail.push(at);
	}
	return trail;
}

const canHaveFocus = (element: HTMLElement): boolean => element.isConnected && !element.matches(":disabled");

export const isFocusLost = (): boolean => document.activeElement === document.body || document.activeElement?.matches(":disabled") === true;

/** No control has the focus, so a page may place it. */
export const isFocusIdle = (): boolean => isFocusLost() || document.activeElement?.matches(regions) === true;

/** Focuses the first of a trail that is still there. Outside dialogs, a terminal or a desktop comes first. */
export function focusAlong(trail: Trail): void {
	const left = trail.filter(canHaveFocus);
	const isInDialog = left.some((element) => element.role === "dialog");
	const target = (isInDialog ? null : workSurface()) ?? left[0] ?? document.querySelector<HTMLElement>("[role=dialog]") ?? document.querySelector("main");
	if (target?.matches(regions) && !target.hasAttribute("tabindex")) {
		target.tabIndex = -1;
		target.addEventListener("blur", () => target.removeAttribute("tabindex"), { once: true });
	}
	target?.focus({ preventScroll: true });
}

/** Dialogs and menus give the focus back by themselves, a moment after they have closed. */
const handBackMs = 50;

/** Watches the whole page for as long as it is loaded. */
export function keepFocus(): void {
	let trail: Trail = [];
	/** The control that had the focus until it was disabled, as a button is while its call is under way. */
	let resting: { control: HTMLElement; standIn: Element | null } | undefined;

	const recover = (): void => {
		const [control] = trail;
		if (control !== undefined && !canHaveFocus(control) && isFocusLost()) {
			focusAlong(trail);
			resting = { control, standIn: document.activeElement };
		}
	};
	const check = (): void => {
		if (resting && canHaveFocus(resting.control) && document.activeElement === resting.standIn && resting.standIn?.matches(regions)) {
			resting.control.focus({ preventScroll: true });
		} else if (trail.some((element) => element.isConnected && element.matches(regions))) {
			recover();
		} else if (trail.length > 0 && isFocusLost()) {
			setTimeout(recover, handBackMs);
		}
	};

	addEventListener("focusin", () => {
		trail = trailOf(document.activeElement);
		resting = undefined;
	});
	new MutationObserver(check).observe(document.body, { childList: true, subtree: true, attributeFilter: ["disabled"] });
}

/** After a jump to another address, moves the focus into the new page unless that has taken it. */
export function focusPage(): void {
	if (!document.activeElement?.closest("main, [role=dialog]")) {
		focusAlong([]);
	}
}
