import { texts } from ".";
import { pageText } from "./page";

const en = {
	joining: {
		lasting: "Installer link that lasts until it is revoked",
		lastingNote: "For any number of machines. Each one needs approval.",
		installer: "Installer link",
		noApproval: "No approval",
		show: "Show installer link",
		showAgain: "Show link",
		what: "Run one of these on each machine. It can be offline, and then joins by itself later. Each machine waits for an admin's approval.",
		linux: "Linux, with the package's name in place of warren.deb:",
		linuxInstalled: "Linux, where warren is installed already:",
		windows: "Windows, as administrator, with the installer's name in place of warren.msi:",
		link: "The link alone. It works until it is revoked on the Invites page:",
		proxy: "Behind a web proxy, add WARREN_PROXY=URL, --proxy URL or PROXY=URL.",
		never: "never",
		revokeWhat: "No further machine can join with it, and those that wait can no longer be approved. Machines that have joined stay in the mesh.",
		rejectWhat: "The installer link goes on working. Revoke it if it is in the wrong hands.",
		renamed: (name: string) => `joins as ${name}`,
		support: "Level of support",
		noLevel: "Whatever the policy allows on private machines",
		levels: { inventory: "Inventory only", screen: "Screen sharing", services: "Screen sharing and company services" } as Record<string, string>,
		means: {
			inventory: "Nobody can ask for your screen, and this machine reaches no company service.",
			screen: "Technicians may ask to see your screen, and you decide each time. This machine reaches no company service.",
			services: "Technicians may ask to see your screen, and you decide each time. This machine may reach these services:",
		} as Record<string, string>,
		noService: "None at present.",
		services: "Services",
		servicesNote: "Names with their TCP ports, separated by spaces, such as intranet:443.",
		grants: "The machine gets a tag for each service, and the policy gets these grants:",
		sign: "Sign grants and create invite",
	},
};

const de: typeof en = {
	joining: {
		lasting: "Installationslink, der bis zum Widerruf gilt",
		lastingNote: "Für beliebig viele Geräte. Jedes braucht eine Genehmigung.",
		installer: "Installationslink",
		noApproval: "Ohne Genehmigung",
		show: "Installationslink anzeigen",
		showAgain: "Link anzeigen",
		what: "Führen Sie auf jedem Gerät einen dieser Befehle aus. Es darf offline sein und tritt dann später von selbst bei. Jedes Gerät wartet auf die Genehmigung eines Admins.",
		linux: "Linux, mit dem Namen des Pakets statt warren.deb:",
		linuxInstalled: "Linux, wenn warren schon installiert ist:",
		windows: "Windows, als Administrator, mit dem Namen des Installationspakets statt warren.msi:",
		link: "Nur der Link. Er gilt, bis er auf der Seite Einladungen widerrufen wird:",
		proxy: "Hinter einem Web-Proxy ergänzen Sie WARREN_PROXY=URL, --proxy URL oder PROXY=URL.",
		never: "nie",
		revokeWhat: "Kein weiteres Gerät kann damit beitreten, und wartende lassen sich nicht mehr genehmigen. Beigetretene Geräte bleiben im Mesh.",
		rejectWhat: "Der Installationslink gilt weiter. Widerrufen Sie ihn, wenn er in falschen Händen ist.",
		renamed: (name) => `tritt als ${name} bei`,
		support: "Umfang der Betreuung",
		noLevel: "Was die Richtlinie auf privaten Geräten erlaubt",
		levels: { inventory: "Nur Inventar", screen: "Bildschirmfreigabe", services: "Bildschirmfreigabe und Firmendienste" },
		means: {
			inventory: "Niemand kann Ihren Bildschirm anfragen, und dieses Gerät erreicht keinen Firmendienst.",
			screen: "Techniker dürfen Ihren Bildschirm anfragen, und Sie entscheiden jedes Mal. Dieses Gerät erreicht keinen Firmendienst.",
			services: "Techniker dürfen Ihren Bildschirm anfragen, und Sie entscheiden jedes Mal. Dieses Gerät darf diese Dienste erreichen:",
		},
		noService: "Zurzeit keine.",
		services: "Dienste",
		servicesNote: "Namen mit ihren TCP-Ports, durch Leerzeichen getrennt, etwa intranet:443.",
		grants: "Das Gerät erhält für jeden Dienst ein Tag, und die Richtlinie diese Berechtigungen:",
		sign: "Berechtigungen signieren und einladen",
	},
};

/** The shared words, and those of installer links and levels of support. */
export const useJoiningText = pageText(texts, { en, de });
