// Package series names the time series of a machine, and writes one reading of
// them in two formats: a compact one for the outbox, and Prometheus' text.
//
// In the compact format a reading is its samples, one after the other:
//
//	uvarint  number<<3 | labelled<<2 | form
//	uvarint  length, then the label's value    if labelled
//	value    form 0: a varint
//	         form 1: a varint, in ten-thousandths
//	         form 2: a float64, little endian
//
// Values are kept exactly. A reader skips numbers that it does not know, so
// machines may be newer than their controllers. A reading carries no date: the
// outbox tells its age.
//
// A reading has room for MaxPerMetric series of a name. A Limiter keeps the worst, and
// adds a sample that says how many it left out.
//
// A new metric takes the next number in metric.go.
package series
