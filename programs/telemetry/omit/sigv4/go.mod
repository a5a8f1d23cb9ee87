module github.com/prometheus/sigv4

go 1.26

toolchain go1.26.12
