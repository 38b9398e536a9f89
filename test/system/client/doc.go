// Package client tests chronosclient against whole schedulers. It is here so that neither the client nor chronoshttp
// requires the other.
package client
