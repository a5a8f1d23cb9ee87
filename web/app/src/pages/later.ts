import { later } from "../lib/later";
import { Waiting } from "../ui/Waiting";

/** One click away from a device's page, which fetches it ahead. */
export const Desktop = later(() => import("./desktop/Desktop"), Waiting);
