import { useLanguage } from "../lib/settings";
import { de } from "./de.jobs";
import { en } from "./en.jobs";

/** The words of jobs that several pages use. They are fetched with those pages, not with the first view. */
export type JobText = typeof en;

export const jobTexts = { en, de };

export const useJobText = (): JobText => jobTexts[useLanguage()];
