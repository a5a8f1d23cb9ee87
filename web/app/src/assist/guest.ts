import { capture, explain, source } from "./capture";
import { type Device, DeviceForm } from "./device";
import { button, element, labelled } from "./dom";
import { Picture } from "./picture";
import type { RoomState } from "./signalling";
import { keepKey, keptKey } from "./tab";
import { otherLanguage, t } from "./text";
import { Visit } from "./visit";
import { plainLine } from "./words";

declare global {
	interface Window {
		documentPictureInPicture?: { window: Window | null; requestWindow(size: { width: number; height: number }): Promise<Window> };
	}
}

export function showGuest(words: string, key: string, { technician, mesh }: RoomState): void {
	let track: MediaStreamTrack | null = null;
	let sender: RTCRtpSender | undefined;
	let device: Device | undefined;
	const picture = new Picture();
	const name = element("input", { maxLength: 40, autocomplete: "name" });
	const problem = element("p", { className: "warning", role: "alert" });
	const invitation = element("section", { className: "card" });
	const deviceForm = new DeviceForm(technician, (agreed) => {
		device = agreed;
		visit.signalling?.send({ device });
		join();
	});
	const visit: Visit = new Visit({
		role: "guest",
		state(room) {
			if (room.reported) {
				deviceForm.showSent();
			} else if (device !== undefined) {
				visit.signalling?.send({ device });
			}
			if (room.invite !== undefined && !invitation.textContent.includes(room.invite)) {
				invitation.replaceChildren(...invitationTo(room.invite, mesh));
			}
		},
		prepare(call) {
			sender = call.connection.addTransceiver(track ?? "video", { direction: "sendonly" }).sender;
			call.messages.addEventListener("open", () => visit.tell({ sharing: track !== null }));
		},
		message(fields) {
			if ("pointer" in fields) {
				picture.point(fields.pointer);
			}
		},
		ended: () => setTrack(null),
	});

	function join(): void {
		keepKey(words, key);
		visit.join({ words, key, name: plainLine(name.value) });
	}

	function setTrack(next: MediaStreamTrack | null): void {
		track?.stop();
		track = next;
		track?.addEventListener("ended", () => setTrack(null)); // by the browser's own button
		picture.show(track);
		sender?.replaceTrack(track).catch(console.warn);
		visit.tell({ sharing: track !== null });
		offer.hidden = track !== null;
		preview.hidden = track === null;
		window.documentPictureInPicture?.window?.close();
	}

	async function share(): Promise<void> {
		problem.textContent = "";
		try {
			setTrack(await capture());
		} catch (error) {
			problem.textContent = explain(error);
			return;
		}
		if (visit.ended) {
			setTrack(null); // it has ended while the picker was open
		}
		join();
	}

	const offer = element(
		"section",
		{ className: "card while-live" },
		element("p", {}, t[source].what(technician)),
		element("p", { className: "warning" }, t.unknownCallers),
		element("div", { className: "before" }, labelled(t.yourName, name)),
		button(t[source].share, () => void share(), "primary"),
		problem,
	);
	const actions = element("div", { className: "row" }, button(t.pause, () => setTrack(null)));
	if (window.documentPictureInPicture !== undefined && source === "screen") {
		actions.append(button(t.keepOnTop, () => void keepOnTop(picture, button(t.stop, () => visit.stop(), "stop"))));
	}
	const preview = element("section", { className: "card", hidden: true }, element("p", {}, t.preview(technician)), element("div", {}, picture.view), actions);
	visit.heading.textContent = t.helpFrom(technician, mesh);
	visit.show(invitation, offer, preview, deviceForm.view, element("p", { className: "before" }, otherLanguage()));
	if (keptKey(words) !== undefined) {
		join();
	}
}

function invitationTo(link: string, mesh: string): Node[] {
	const parts: Node[] = [element("h2", {}, t.invite.title), element("p", {}, t.invite.what(mesh)), element("code", { tabIndex: 0 }, `warren join '${link}'`)];
	if (link.startsWith("https://")) {
		parts.push(element("a", { href: link, target: "_blank", rel: "noreferrer" }, t.invite.open));
	}
	return parts;
}

/** A page cannot draw on the desktop, so the pointer stays in sight in a small window above all others. */
async function keepOnTop(picture: Picture, stop: HTMLElement): Promise<void> {
	if (window.documentPictureInPicture?.window !== null) {
		return;
	}
	const home = picture.view.parentElement;
	const floating = await window.documentPictureInPicture.requestWindow({ width: 420, height: 300 });
	floating.document.head.append(element("link", { rel: "stylesheet", href: document.styleSheets[0]?.href ?? "" }));
	floating.document.body.className = "stack";
	floating.document.body.append(picture.view, stop);
	floating.addEventListener("pagehide", () => home?.append(picture.view));
}
