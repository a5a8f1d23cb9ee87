// Package baseline sets up the programs that warren is measured beside: OpenSSH as
// Debian has it, and wireguard-go and tailscaled, each pinned
// in a go.mod of its own so that the product's stays clean.
//
// It makes keys, configurations and command lines. Whoever asks runs them, in a
// network namespace or not, and ends them.
package baseline
