import { texts } from "../../text";
import { pageText } from "../../text/page";
import { de } from "./de";
import { en } from "./en";

export const useText = pageText(texts, { en, de });
