// Package diagnostics finds out what is wrong with a machine's node, and collects the details in a
// form that may be shown to others.
//
//	Examine    checks the machine itself, with or without a running node;
//	           the node adds its own checks (node/api, CareService)
//	Journal    keeps the newest lines of the node's log in memory
//	Redactor   removes secrets from text
//	Bundle     writes a tar.gz for somebody else to investigate
//
// A Finding describes the result of one check and, if something is wrong, what to do. Examine
// changes nothing except for a probe file that it removes again.
//
// A bundle is built from an allowlist: options are rewritten from their parsed form, and
// command-line arguments are never included. The Redactor matches pieces of each encoding of a key,
// since matching whole encodings would miss a truncated or embedded key.
//
// warren doctor reads other machines' clocks from the Date header of the authenticated node and
// peer ports. That is exact to half a second, and an offset of 30 s counts as wrong.
//
// Guarantees: a bundle contains no private key of the machine or its technician and no recovery
// key, in any common encoding (hex, base64, base32, numbers, quoted up to three times, broken into
// lines, truncated, inside something longer). It has no invite link, passphrase or environment
// either. It does name machines, addresses and people, so it should only go to someone who is
// trusted with those.
package diagnostics
