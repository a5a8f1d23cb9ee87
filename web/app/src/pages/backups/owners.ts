// What the restore's dialog says about the owners of files.
import { useLanguage } from "../../lib/settings";

const en = {
	folders: "Folders get their saved owners and modes too.",
	numeric: "Keep the saved numbers of owners, and do not go by name (--numeric-owners)",
	numericWhat: "Files go to whoever has those numbers now, which may be other people after a reinstall.",
};

const de: typeof en = {
	folders: "Auch Ordner erhalten ihre gesicherten Besitzer und Rechte.",
	numeric: "Gesicherte Nummern der Besitzer beibehalten, statt nach Namen zu gehen (--numeric-owners)",
	numericWhat: "Die Dateien gehören dann den Konten, die diese Nummern jetzt haben. Nach einer Neuinstallation können das andere Personen sein.",
};

export const useOwnersText = (): typeof en => ({ en, de })[useLanguage()];
