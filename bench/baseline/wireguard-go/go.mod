// The peer that make bench compares tunnels with, pinned apart from the product.
module warren/bench/baseline/wireguard-go

go 1.26.7

toolchain go1.26.12

tool golang.zx2c4.com/wireguard

require (
	golang.org/x/crypto v0.58.0 // indirect
	golang.org/x/net v0.62.0 // indirect
	golang.org/x/sys v0.49.0 // indirect
	golang.zx2c4.com/wintun v0.0.0-20230126152724-0fa3db229ce2 // indirect
	golang.zx2c4.com/wireguard v0.0.0-20260522210424-ecfc5a8d5446 // indirect
)
