// Package apijson declares the bodies of the HTTP API's requests and answers. The server in chronoshttp and the command
// share them, so that the two cannot disagree about a field.
//
// The types are also the source of chronoshttp/openapi.json: a type's name is the name of its schema, and the tag doc
// describes a field. So a new name here renames a type in every generated client.
package apijson
