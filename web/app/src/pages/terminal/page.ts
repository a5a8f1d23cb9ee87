import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { useStore } from "../../lib/store";
import { terminals } from "../../term/tabs";
import { Waiting } from "../../ui/Waiting";

export const page: Page = {
	title: { en: "Terminal", de: "Terminal" },
	icon: "terminal",
	synonyms: "shell ssh console command line powershell konsole eingabeaufforderung",
	View: later(() => import("./Terminal"), Waiting),
	fills: () => true,
	useCount: () => ({ n: useStore(terminals).length }),
};
