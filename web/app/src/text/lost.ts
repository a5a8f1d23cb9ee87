import { useLanguage } from "../lib/settings";

const en = {
	title: "Lost machine",
	verb: "Report as lost",
	device: "This is done to the machine",
	noDevice: "It stands for no member of the mesh, so it is only marked as lost.",
	private: "This is a private machine. It is only revoked, and never locked or erased.",
	final: "Locking, erasing and revoking cannot be undone from here. A machine that is offline is revoked without being locked or erased.",
	folders: "Folders to erase",
	foldersNote: "One full path a line, such as /home/anna or C:\\Users\\anna. Files are deleted, not overwritten.",
	waiting: "The machine has up to two minutes. It is revoked after that, even if you close this page.",
	incomplete: "Not everything was done.",
	steps: { lock: "Lock the accounts and end their logins", erase: "Erase", revoke: "Revoke the machine", cancel: "Revoke the invite", mark: "Mark as lost in the register" },
	technician: "Revoke the machine and its technician",
	outcomes: { planned: "planned", done: "done", "not done": "not done", unknown: "no answer" },
};

const de: typeof en = {
	title: "Verlorenes Gerät",
	verb: "Als verloren melden",
	device: "Dies betrifft das Gerät",
	noDevice: "Die Komponente steht für kein Mitglied des Meshs und wird deshalb nur als verloren vermerkt.",
	private: "Dies ist ein privates Gerät. Es wird nur aus dem Mesh ausgeschlossen; Konten und Ordner bleiben unberührt.",
	final: "Sperren, Löschen und Ausschließen lassen sich von hier aus nicht rückgängig machen. Ein Gerät, das offline ist, wird nur ausgeschlossen.",
	folders: "Zu löschende Ordner",
	foldersNote: "Ein vollständiger Pfad je Zeile, etwa /home/anna oder C:\\Users\\anna. Dateien werden gelöscht, nicht überschrieben.",
	waiting: "Das Gerät hat bis zu zwei Minuten Zeit. Danach wird es ausgeschlossen, auch wenn Sie diese Seite schließen.",
	incomplete: "Nicht alles wurde erledigt.",
	steps: { lock: "Konten sperren und abmelden", erase: "Löschen:", revoke: "Gerät aus dem Mesh ausschließen", cancel: "Einladung widerrufen", mark: "Im Register als verloren vermerken" },
	technician: "Gerät und seinen Techniker ausschließen",
	outcomes: { planned: "geplant", done: "erledigt", "not done": "nicht erledigt", unknown: "keine Antwort" },
};

export const useLostText = (): typeof en => ({ en, de })[useLanguage()];
