import { source } from "./capture";
import { button, element, labelled, setText } from "./dom";
import { t } from "./text";
import { browserOf, type Hints, systemOf } from "./useragent";

declare global {
	interface Navigator {
		userAgentData?: { getHighEntropyValues(hints: (keyof Hints)[]): Promise<Hints> };
	}
}

export interface Device {
	kind: string;
	model: string;
	system: string;
	browser: string;
	screen: string;
}

async function thisDevice(): Promise<Device> {
	const hints = await navigator.userAgentData?.getHighEntropyValues(["model", "platformVersion"]).catch(() => undefined);
	return {
		...systemOf(navigator.userAgent, navigator.maxTouchPoints > 1, hints ?? {}),
		browser: browserOf(navigator.userAgent),
		screen: [screen.width, screen.height].map((side) => Math.round(side * devicePixelRatio)).join("x"),
	};
}

/** Shows the guest what their browser knows, and calls agreed only when they press the button. */
export class DeviceForm {
	private readonly body = element("div", { className: "stack" });
	readonly view = element("details", { className: "card while-live", open: source === "camera" }, element("summary", {}, t.device.title), this.body);

	constructor(technician: string, agreed: (device: Device) => void) {
		void thisDevice().then((device) => {
			const kind = element("select", {}, ...Object.entries(t.device.kinds).map(([value, label]) => element("option", { value }, label)));
			kind.value = device.kind;
			this.body.append(
				element("p", {}, t.device.what(technician)),
				element("strong", {}, [device.model, device.system, device.browser, device.screen].filter(Boolean).join(", ")),
				labelled(t.device.kind, kind),
				button(t.device.send, () => agreed({ ...device, kind: kind.value })),
			);
		});
	}

	showSent(): void {
		setText(this.body, t.device.sent);
	}
}
