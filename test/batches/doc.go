// Package batches tests BatchQueue on whole schedulers.
package batches
