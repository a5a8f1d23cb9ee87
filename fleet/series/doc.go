// Package series names the time series of a machine. It also writes a reading, which is the
// machine's samples at one moment, in two formats: a compact one for the outbox, and Prometheus'
// text format.
//
// In the compact format a reading is its samples, one after the other:
//
//	uvarint  number<<3 | labelled<<2 | form
//	uvarint  length, then the label's value    if labelled
//	value    form 0: a varint
//	         form 1: a varint, in ten-thousandths
//	         form 2: a float64, little endian
//
// Values are kept exactly. A reader skips metric numbers that it does not know, so machines may be
// newer than their controllers. A reading carries no timestamp, because the outbox reports its age.
//
// A reading has room for MaxPerMetric series of each metric. A Limiter keeps the series with the
// worst values, and adds a sample that says how many it left out.
//
// A new metric takes the next number in metric.go.
package series
