/** Whether this is the console for a phone, to which only a few procedures answer. The local console never uses HTTPS. */
export const outside = location.protocol === "https:";
