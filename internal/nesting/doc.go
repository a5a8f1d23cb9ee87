// Package nesting bounds the shape of JSON and XML that comes from outside.
//
// A limit on a document's bytes is not enough. A decoder keeps a record for each open element, and
// a list grows by a whole struct for each "{}", so three bytes can take over a hundred. This
// package refuses such a document before that memory is taken. Its errors say what is wrong with
// "it", the document.
package nesting
