import { button, element, setText } from "./dom";
import { Picture } from "./picture";
import { t } from "./text";
import { type Pointer, Visit } from "./visit";

export function showTechnician(key: string): void {
	const picture = new Picture();
	const link = element("code", {});
	const words = element("p", { className: "words" });
	const copy = button(t.copyLink, () => void navigator.clipboard.writeText(link.textContent).then(() => setText(copy, t.copied)));
	const waiting = element("section", { className: "card while-live", hidden: true }, element("p", {}, t.dictate(location.origin)), words, link, copy);
	const notSharing = element("p", { className: "card while-live", hidden: true }, t.notSharing);
	const reported = element("p", { className: "card", hidden: true }, t.device.reported);
	const stage = element("div", { className: "stage", tabIndex: 0 }, picture.view);
	const zoom = button(t.actualSize, () => setText(zoom, stage.classList.toggle("actual") ? t.fit : t.actualSize));
	const shared = element("section", { className: "stack while-live", hidden: true }, stage, element("div", { className: "row" }, element("p", {}, t.howToPoint), zoom));
	const visit: Visit = new Visit({
		role: "technician",
		state(room) {
			setText(visit.heading, room.guest === undefined ? t.title : t.helpFor(room.guest));
			setText(link, room.link ?? "");
			setText(words, room.link?.split("#")[1]?.replaceAll("-", " ") ?? "");
			waiting.hidden = room.link === undefined;
			reported.hidden = room.reported !== true;
		},
		prepare(call) {
			call.connection.ontrack = ({ track }) => picture.show(track);
		},
		message({ sharing }) {
			if (typeof sharing === "boolean") {
				shared.hidden = !sharing;
				notSharing.hidden = sharing;
			}
		},
	});

	function point(pointer: Pointer | null): void {
		picture.point(pointer);
		visit.tell({ pointer });
	}

	const { video } = picture;
	video.onpointermove = (event) => point([event.offsetX / video.clientWidth, event.offsetY / video.clientHeight]);
	video.onpointerdown = video.onpointermove;
	video.onmouseleave = () => point(null);
	visit.show(waiting, notSharing, shared, reported);
	visit.join({ key });
}
