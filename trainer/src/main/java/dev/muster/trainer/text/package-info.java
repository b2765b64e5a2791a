/** The training text: bytes in memory or in a file, and the sequences cut from them. */
package dev.muster.trainer.text;
