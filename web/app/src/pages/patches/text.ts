import { jobTexts } from "../../text/jobs";
import { pageText } from "../../text/page";
import { de } from "./de";
import { en } from "./en";

export const useJobText = pageText(jobTexts, { en, de });
