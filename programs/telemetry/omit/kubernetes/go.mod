module k8s.io/client-go

go 1.26

toolchain go1.26.12
