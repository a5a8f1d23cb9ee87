module google.golang.org/api

go 1.26

toolchain go1.26.12
