/**
 * Makes `instanceof` work across copies of these packages. A process can hold a package more than once: as ES modules
 * and as CommonJS, once more in the output of a bundler or a test runner. Each copy has its own
 * classes, yet must understand what another made. Inside the packages, errors are therefore compared by `code`.
 */

/** Any class, also one whose constructor is private. */
type Class = { readonly prototype: object };

/**
 * Makes `value instanceof SomeClass` true for instances of the same class in every copy, and of its subclasses there. A
 * subclass that a program derives is compared as usual.
 * @param classes by the names that identify them in every copy; a bundler may change a class's own name
 */
export function shareClasses(classes: Readonly<Record<string, Class>>): void {
  for (const [name, shared] of Object.entries(classes)) {
    const mark = Symbol.for(`curator-ts.class.${name}`);
    Object.defineProperty(shared.prototype, mark, { value: true });
    Object.defineProperty(shared, Symbol.hasInstance, {
      value(this: Class, value: unknown): boolean {
        if (this !== shared) return Function.prototype[Symbol.hasInstance].call(this, value);
        if (typeof value !== 'object' || value === null) return false;
        // As usual, a prototype is not an instance of its own class.
        const prototype: unknown = Object.getPrototypeOf(value);
        return typeof prototype === 'object' && prototype !== null && mark in prototype;
      },
    });
  }
}
