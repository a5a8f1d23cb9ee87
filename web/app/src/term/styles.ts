/**
 * xterm writes its colours and measures into <style> elements, and colours of
 * 24 bits into style attributes. The policy of the pages allows neither, and
 * allows what script does through the CSSOM. xterm takes some elements from
 * the document it is given and some from the global one, so it is the global
 * one that makes them: "style" is an element whose text becomes a
 * constructable style sheet, and a span takes a style attribute as properties.
 */

interface Sheet {
	replace(text: string): void;
	remove(): void;
}

function adoptSheet(): Sheet {
	const sheet = new CSSStyleSheet();
	document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
	return {
		replace: (text) => sheet.replaceSync(text),
		remove: () => {
			document.adoptedStyleSheets = document.adoptedStyleSheets.filter((s) => s !== sheet);
		},
	};
}

/** Safari constructs no style sheets before 16.4. There, the text becomes one rule at the end of the page's own sheet. */
function extendSheet(sheet: CSSStyleSheet): Sheet {
	let rule: CSSRule | undefined;
	const remove = (): void => {
		if (rule !== undefined) {
			sheet.deleteRule([...sheet.cssRules].indexOf(rule));
			rule = undefined;
		}
	};
	const replace = (text: string): void => {
		remove();
		const index = sheet.insertRule(`@media all { ${text} }`, sheet.cssRules.length);
		rule = sheet.cssRules[index];
	};
	return { replace, remove };
}

function sheetElement(): HTMLElement {
	const own = document.styleSheets[0];
	const sheet = "adoptedStyleSheets" in document || own === undefined ? adoptSheet() : extendSheet(own);
	const el = create("span");
	el.hidden = true;
	const remove = el.remove.bind(el);
	Object.defineProperties(el, {
		textContent: { set: (text: string) => sheet.replace(text), get: () => "" },
		remove: {
			value: () => {
				sheet.remove();
				remove();
			},
		},
	});
	return el;
}

function setAttribute(this: HTMLElement, name: string, value: string): void {
	if (name === "style") {
		this.style.cssText = value;
	} else {
		Element.prototype.setAttribute.call(this, name, value);
	}
}

const create = (tag: string, options?: ElementCreationOptions): HTMLElement =>
	Document.prototype.createElement.call(document, tag, options);

/** From now on this document makes elements that the policy allows. */
export function styleByScript(): void {
	document.createElement = ((tag: string, options?: ElementCreationOptions): HTMLElement => {
		if (tag === "style") {
			return sheetElement();
		}
		const el = create(tag, options);
		if (tag === "span") {
			el.setAttribute = setAttribute;
		}
		return el;
	}) as typeof document.createElement;
}
