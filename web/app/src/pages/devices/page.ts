import { createElement } from "react";
import { devicesOf } from "../../agentless/model";
import { useListedOf, useDeviceSetSourcesOf } from "../../api/ofCustomer";
import { prefetchPolled } from "../../api/polled";
import { cache, devicesQuery, mineQuery } from "../../api/queries";
import { useCustomer } from "../../lib/customer";
import { later } from "../../lib/later";
import type { Page } from "../../lib/page";
import { Waiting } from "../../ui/Waiting";
import { askForSummaries, summariesKey } from "./summaries";

const Devices = later(() => import("./Devices"), Waiting);
const Device = later(() => import("../device/Device"), Waiting);
/** One click away from a device's page, which fetches it ahead. */
export const Desktop = later(() => import("../desktop/Desktop"), Waiting);

export const page: Page = {
	title: { en: "Devices", de: "Geräte" },
	icon: "devices",
	synonyms: "machines computers servers endpoints agents inventory pcs laptops inventar",
	View: ({ args }) => {
		const one = args[1] === "desktop" ? Desktop : Device;
		return args.length === 0 ? createElement(Devices) : createElement(one, { key: args[0], args });
	},
	prefetch(args) {
		void (args.length === 0 ? Devices : args[1] === "desktop" ? Desktop : Device).ahead();
		void cache.prefetchQuery(devicesQuery);
		void (args.length === 0 ? prefetchPolled(summariesKey, askForSummaries) : cache.prefetchQuery(mineQuery));
	},
	listed: () => true,
	fills: (args) => args[1] === "desktop",
	useCount() {
		const code = useCustomer();
		return { n: useListedOf(code).filter((d) => !d.revoked).length + devicesOf(useDeviceSetSourcesOf(code)) };
	},
};
