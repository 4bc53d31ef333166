/**
 * Requires the Prometheus packages, of which a program may have either. This file is CommonJS in every build: an ES
 * module can't import an optional package synchronously. Bundlers follow a `require` with a literal name, and accept a
 * missing package only if the call stands directly in a `try`.
 */

/** @returns {{ exports?: unknown, error?: unknown }} */
exports.requirePromClient = () => {
  try {
    return { exports: require('prom-client') };
  } catch (error) {
    return { error };
  }
};

/** @returns {{ exports?: unknown, error?: unknown }} */
exports.requireSuccessor = () => {
  try {
    return { exports: require('@prometheus-io/client') };
  } catch (error) {
    return { error };
  }
};
