import { texts } from ".";
import { pageText } from "./page";

const en = {
	key: {
		unlockTitle: "Unlock your key",
		unlockWhat: "Your key has a passphrase. It stays unlocked for ten hours (one from a phone), or until you lock it or this machine's node stops.",
		passphrase: "Passphrase",
		unlock: "Unlock",
		forgotten: "Forgotten it? See: warren technicians passphrase --help",
		title: "Your key",
		none: "Your key has no passphrase. Whoever copies it from this machine can act as you.",
		locked: "Your key is locked. You are asked for the passphrase when you open a session or change something.",
		open: (until: string) => `Your key has a passphrase, and is unlocked until ${until}.`,
		lock: "Lock",
		set: "Set a passphrase",
		change: "Change the passphrase",
		remove: "Remove the passphrase",
		present: "Present passphrase",
		next: "New passphrase",
		nextNote: "At least 8 characters; a few words are best.",
		repeat: "Repeat the new passphrase",
		differ: "The two passphrases differ.",
		save: "Save",
		untold: "Saved. Admins see the change once a controller has taken it.",
		said: { set: "set", none: "none", unknown: "unknown" },
		ownWord: "Whether a key has a passphrase is each person's own signed word. It cannot be checked from here.",
		until: (time: string) => `until ${time}`,
		ended: (time: string) => `ended ${time}`,
	},
};

const de: typeof en = {
	key: {
		unlockTitle: "Schlüssel entsperren",
		unlockWhat: "Ihr Schlüssel hat eine Passphrase. Er bleibt zehn Stunden (vom Handy aus eine) entsperrt, oder bis Sie ihn sperren oder der Dienst auf diesem Gerät endet.",
		passphrase: "Passphrase",
		unlock: "Entsperren",
		forgotten: "Vergessen? Siehe: warren technicians passphrase --help",
		title: "Ihr Schlüssel",
		none: "Ihr Schlüssel hat keine Passphrase. Wer ihn von diesem Gerät kopiert, kann in Ihrem Namen handeln.",
		locked: "Ihr Schlüssel ist gesperrt. Sie werden nach der Passphrase gefragt, wenn Sie eine Sitzung öffnen oder etwas ändern.",
		open: (until) => `Ihr Schlüssel hat eine Passphrase und ist bis ${until} entsperrt.`,
		lock: "Schlüssel sperren",
		set: "Passphrase festlegen",
		change: "Passphrase ändern",
		remove: "Passphrase entfernen",
		present: "Bisherige Passphrase",
		next: "Neue Passphrase",
		nextNote: "Mindestens 8 Zeichen, am besten mehrere Wörter.",
		repeat: "Neue Passphrase wiederholen",
		differ: "Die beiden Passphrasen sind verschieden.",
		save: "Speichern",
		untold: "Gespeichert. Admins sehen die Änderung, sobald ein Controller sie übernommen hat.",
		said: { set: "vorhanden", none: "keine", unknown: "unbekannt" },
		ownWord: "Ob ein Schlüssel eine Passphrase hat, ist die signierte Angabe der Person selbst. Von hier aus lässt sich das nicht prüfen.",
		until: (time) => `bis ${time}`,
		ended: (time) => `beendet am ${time}`,
	},
};

export const useKeyText = pageText(texts, { en, de });
