// Package book is the register as one person sees it at one moment.
//
// A Book holds the rows that the person may read, and a component for each device that no typed
// row stands for. A typed row is one that somebody has entered or imported. A Book is immutable,
// reads no clock and makes no calls. A row's fields are one string, which the Book shares with
// the signed rows, so a Book of 50,000 rows is made in milliseconds.
//
// The tables are described as plain data in table.go. The controllers do not know these
// descriptions, so a field can be added without a new storage format. An edit preserves any fields
// of a row that this version of warren does not know.
package book
