/**
 * Compares two versions of a published type, and names what a program could do with the old one and can't with the new one.
 *
 * A type has a direction. What a program _takes_ (results, members of classes) must offer what it offered before. What a program
 * _gives_ (arguments, options, results of its callbacks) must accept what it accepted before. The arguments of a function that is
 * taken are given, and so on. Assignability alone can't tell: to it, a class with one more method is another argument, and an
 * option that nobody reads any more is none.
 */
import ts from 'typescript';

export interface Break {
  /** The type as users know it, and the way from there to what has changed. */
  readonly name: string;
  readonly what: string;
}

type Direction = 'taken' | 'given';

const { TypeFlags, SymbolFlags, ModifierFlags } = ts;
const ANY = TypeFlags.Any | TypeFlags.Unknown;
const LITERAL = TypeFlags.StringLiteral | TypeFlags.NumberLiteral | TypeFlags.BigIntLiteral;
/** The packages that are compared: other types are the same on both sides. */
const OURS = /\/node_modules\/(zookeeper-[a-z]+-ts|curator-ts)\//;

export class TypeComparison {
  readonly #checker: ts.TypeChecker;
  readonly #ids = new Map<ts.Type, number>();
  /** By types and direction. Empty while two types are compared: what refers to itself adds nothing. */
  readonly #found = new Map<string, readonly Break[]>();

  /** What programs can import. */
  readonly #exported: ReadonlySet<ts.Symbol>;

  constructor(checker: ts.TypeChecker, exported: readonly ts.Symbol[]) {
    this.#checker = checker;
    this.#exported = new Set(exported.map((symbol) => this.#original(symbol)));
  }

  compareValues(was: ts.Symbol, is: ts.Symbol, name: string): readonly Break[] {
    if (!this.#isValue(was)) return [];
    if (!this.#isValue(is)) return [{ name, what: 'is no longer a value' }];
    return this.#compare(this.#typeOf(this.#original(was)), this.#typeOf(this.#original(is)), 'taken', name);
  }

  /** In the directions that are known from the values: compare all of those before. */
  compareTypes(one: ts.Symbol, other: ts.Symbol, name: string): readonly Break[] {
    const [was, is] = [this.#original(one), this.#original(other)];
    if (!(was.flags & SymbolFlags.Type)) return [];
    if (!(is.flags & SymbolFlags.Type)) return [{ name, what: 'is no longer a type' }];
    const [before, now] = [parametersOf(was), parametersOf(is)];
    const needed = now.filter((parameter) => parameter.default === undefined).length;
    if (now.length < before.length || needed > before.filter((parameter) => parameter.default === undefined).length) {
      return [{ name, what: `had ${before.length} type arguments, has ${now.length}` }];
    }
    const old = this.#checker.getDeclaredTypeOfSymbol(was);
    const current =
      before.length === 0 && now[0] ? this.#withDefaults(now[0].parent) : this.#checker.getDeclaredTypeOfSymbol(is);
    const directions = (['taken', 'given'] as const).filter((each) => this.#found.has(this.#key(old, current, each)));
    // Programs may use a type that no function has in either direction.
    const all = directions.length > 0 ? directions : (['taken', 'given'] as const);
    return all.flatMap((direction) => this.#compare(old, current, direction, name));
  }

  /** A generic type as programs get it that give no arguments. The compiler only resolves a reference that looks parsed. */
  #withDefaults(generic: ts.Node): ts.Type {
    // Only classes, interfaces and aliases come here.
    const reference = ts.factory.createTypeReferenceNode((generic as ts.TypeAliasDeclaration).name);
    return this.#checker.getTypeFromTypeNode(Object.assign(reference, { parent: generic, flags: ts.NodeFlags.None }));
  }

  #compare(was: ts.Type, is: ts.Type, direction: Direction, place: string): readonly Break[] {
    if (was === is) return [];
    const key = this.#key(was, is, direction);
    const known = this.#found.get(key);
    if (known !== undefined) return known;
    this.#found.set(key, []);
    const found = this.#compareParts(was, is, direction, nameOf(was) ?? place);
    this.#found.set(key, found);
    return found;
  }

  /** Each alternative that comes must be one that is expected. */
  #compareParts(was: ts.Type, is: ts.Type, direction: Direction, name: string): readonly Break[] {
    const taken = direction === 'taken';
    const expected = partsOf(taken ? was : is);
    const coming = partsOf(taken ? is : was);
    const isEnumeration = expected.filter((part) => part.flags & LITERAL).length > 1;
    return coming.flatMap((part) => {
      // One more word in a list of words is an addition.
      if (taken && isEnumeration && part.flags & LITERAL) return [];
      const attempts = expected.map((other) => {
        const [before, now] = taken ? [other, part] : [part, other];
        return this.#compareSingle(before, now, direction, nameOf(before) ?? name);
      });
      if (attempts.some((breaks) => breaks.length === 0)) return [];
      // What has changed inside is told, if it is clear what it was before.
      const changed =
        expected.length + coming.length === 2
          ? attempts
          : attempts.filter((_, i) => isStructured(part) && isStructured(expected[i]));
      if (changed.length === 1 && changed[0]) return changed[0];
      const text = this.#text(part);
      return [{ name, what: taken ? `may now be ${text}` : `no longer accepts ${text}` }];
    });
  }

  #compareSingle(was: ts.Type, is: ts.Type, direction: Direction, name: string): readonly Break[] {
    const taken = direction === 'taken';
    if (was === is || (taken ? was : is).flags & ANY || (taken && is.flags & TypeFlags.Any)) return [];
    const isNamedElsewhere = [was, is].some((type) => isNamed(type) && !isOurs(type));
    const [before, now] = [this.#declared(was), this.#declared(is)];
    if (isNamedElsewhere && before !== undefined && before === now) {
      return this.#compareArguments(was, is, direction, name);
    }
    if (isNamedElsewhere || !isStructured(was) || !isStructured(is)) {
      const fits = taken ? this.#checker.isTypeAssignableTo(is, was) : this.#checker.isTypeAssignableTo(was, is);
      const [old, current] = [this.#text(was), this.#text(is)];
      return (fits && !(was.flags & TypeFlags.Any)) || old === current
        ? []
        : [{ name, what: `was ${old}, is ${current}` }];
    }
    // Only the package makes instances of a class with private members: what is given was taken before.
    const side = isOpaque(was) && isOpaque(is) ? 'taken' : direction;
    if (before && now && (before !== was || now !== is) && this.#haveSameArguments(was, is)) {
      return this.#compare(before, now, side, name);
    }
    return this.#compareMembers(was, is, side, name);
  }

  #compareArguments(was: ts.Type, is: ts.Type, direction: Direction, name: string): readonly Break[] {
    const now = this.#argumentsOf(is);
    return this.#argumentsOf(was).flatMap((type, i) => {
      const other = now[i];
      return other === undefined ? [] : this.#compare(type, other, direction, name);
    });
  }

  #haveSameArguments(was: ts.Type, is: ts.Type): boolean {
    return (['taken', 'given'] as const).every((each) => this.#compareArguments(was, is, each, '').length === 0);
  }

  #argumentsOf(type: ts.Type): readonly ts.Type[] {
    return isReference(type) ? this.#checker.getTypeArguments(type) : [];
  }

  /** The generic type that this one is made from, or itself. */
  #declared(type: ts.Type): ts.Type | undefined {
    return isReference(type) ? type.target : isNamed(type) ? type : undefined;
  }

  #compareMembers(was: ts.Type, is: ts.Type, direction: Direction, name: string): readonly Break[] {
    if (direction === 'given' && this.#needsOurs(was)) return [];
    const now = new Map(is.getProperties().map((member) => [memberName(member), member]));
    const breaks: Break[] = [];
    for (const member of was.getProperties().filter(isPublic)) {
      const at = `${name}.${memberName(member)}`;
      const other = now.get(memberName(member));
      now.delete(memberName(member));
      if (other === undefined || !isPublic(other)) breaks.push({ name: at, what: 'is gone' });
      else breaks.push(...this.#compareMember(member, other, direction, at));
    }
    for (const member of now.values()) {
      if (direction === 'given' && isPublic(member) && !isOptional(member)) {
        breaks.push({ name: `${name}.${memberName(member)}`, what: 'is new, and required' });
      }
    }
    const called = this.#compareSignatures(was.getCallSignatures(), is.getCallSignatures(), direction, name);
    const made = this.#compareSignatures(was.getConstructSignatures(), is.getConstructSignatures(), direction, name);
    return [...breaks, ...called, ...made, ...this.#compareIndexes(was, is, direction, name)];
  }

  /** No program could make one: it has an instance of a class that only the package makes, and doesn't export. */
  #needsOurs(type: ts.Type): boolean {
    const members = type.getProperties().filter((member) => !isOptional(member));
    return members.some((member) => {
      const needed = this.#typeOf(member);
      return needed.isClass() && isOurs(needed) && isOpaque(needed) && !this.#exported.has(needed.symbol);
    });
  }

  #compareMember(was: ts.Symbol, is: ts.Symbol, direction: Direction, name: string): readonly Break[] {
    if (direction === 'given' && isOptional(was) && !isOptional(is)) return [{ name, what: 'is now required' }];
    if (direction === 'taken' && !isOptional(was) && isOptional(is)) return [{ name, what: 'may now be missing' }];
    if (direction === 'taken' && !isReadonly(was) && isReadonly(is)) return [{ name, what: 'is now read-only' }];
    return this.#compare(this.#typeOf(was), this.#typeOf(is), direction, name);
  }

  #compareIndexes(was: ts.Type, is: ts.Type, direction: Direction, name: string): readonly Break[] {
    const indexes = this.#checker.getIndexInfosOfType(is);
    return this.#checker.getIndexInfosOfType(was).flatMap((info) => {
      const other = indexes.find(({ keyType }) => keyType === info.keyType);
      if (other === undefined) return [{ name: `${name}[${this.#text(info.keyType)}]`, what: 'is gone' }];
      return this.#compare(info.type, other.type, direction, `${name}[${this.#text(info.keyType)}]`);
    });
  }

  /** Each way to call it must still be there. */
  #compareSignatures(
    was: readonly ts.Signature[],
    is: readonly ts.Signature[],
    direction: Direction,
    name: string,
  ): readonly Break[] {
    if (was.length > 0 && is.length === 0) return [{ name, what: 'can no longer be called' }];
    return was.flatMap((signature, i) => {
      const attempts = is.map((other) => this.#compareSignature(signature, other, direction, name));
      // The overload that fits best; among equals, the one in the same place.
      const inPlace = attempts[Math.min(i, attempts.length - 1)] ?? [];
      return attempts.reduce((best, breaks) => (breaks.length < best.length ? breaks : best), inPlace);
    });
  }

  #compareSignature(was: ts.Signature, is: ts.Signature, direction: Direction, name: string): readonly Break[] {
    const [before, now] = [new Parameters(this.#checker, was), new Parameters(this.#checker, is)];
    const breaks: Break[] = [];
    for (let i = 0; i < Math.max(before.count, now.count); i++) {
      const at = `${name}(${before.nameAt(i) ?? now.nameAt(i)})`;
      const [old, current] = [before.typeAt(i), now.typeAt(i)];
      if (old === undefined) {
        if (direction === 'taken' && i < now.required) breaks.push({ name: at, what: 'is new, and required' });
      } else if (current === undefined) breaks.push({ name: at, what: 'is gone' });
      else if (direction === 'taken' && i >= before.required && i < now.required) {
        breaks.push({ name: at, what: 'is now required' });
      } else breaks.push(...this.#compare(old, current, direction === 'taken' ? 'given' : 'taken', at));
    }
    return [...breaks, ...this.#compare(was.getReturnType(), is.getReturnType(), direction, `${name}()`)];
  }

  #original(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }

  /** Not with `export type`, wherever on the way. */
  #isValue(symbol: ts.Symbol | undefined): boolean {
    if (symbol === undefined) return false;
    if (!(symbol.flags & SymbolFlags.Alias)) return (symbol.flags & SymbolFlags.Value) !== 0;
    const isTypeOnly = symbol.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration);
    return !isTypeOnly && this.#isValue(this.#checker.getImmediateAliasedSymbol(symbol));
  }

  #typeOf(symbol: ts.Symbol): ts.Type {
    return this.#checker.getTypeOfSymbol(symbol);
  }

  #text(type: ts.Type): string {
    return this.#checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
  }

  #key(was: ts.Type, is: ts.Type, direction: Direction): string {
    const [before, now] = [was, is].map((type) => {
      const id = this.#ids.get(type) ?? this.#ids.size;
      this.#ids.set(type, id);
      return id;
    });
    return `${before} ${now} ${direction}`;
  }
}

/** The parameters of a function; the last one may stand for many. */
class Parameters {
  readonly #checker: ts.TypeChecker;
  readonly #symbols: readonly ts.Symbol[];
  readonly #rest: ts.Type | undefined;
  /** How many a caller must give. */
  readonly required: number;

  constructor(checker: ts.TypeChecker, signature: ts.Signature) {
    this.#checker = checker;
    this.#symbols = signature.getParameters();
    const last = this.#symbols.at(-1);
    const declaration = last?.valueDeclaration;
    const isRest = declaration && ts.isParameter(declaration) && declaration.dotDotDotToken !== undefined;
    this.#rest = last && isRest ? checker.getTypeOfSymbol(last) : undefined;
    const optional = this.#symbols.findIndex((symbol) => isOptional(symbol));
    const fixed = this.#rest ? this.#symbols.length - 1 : this.#symbols.length;
    this.required = optional === -1 ? fixed : optional;
  }

  get count(): number {
    return this.#symbols.length;
  }

  nameAt(index: number): string | undefined {
    return this.#symbols[index]?.name;
  }

  typeAt(index: number): ts.Type | undefined {
    if (this.#rest && index >= this.#symbols.length - 1) {
      return this.#checker.getIndexTypeOfType(this.#rest, ts.IndexKind.Number) ?? this.#rest;
    }
    const symbol = this.#symbols[index];
    return symbol && this.#checker.getTypeOfSymbol(symbol);
  }
}

const partsOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type]);

/** Has members to compare. Branded primitives are intersections, too. */
const isStructured = (type: ts.Type | undefined): boolean =>
  type === undefined
    ? false
    : type.isIntersection()
      ? type.types.every(isStructured)
      : (type.flags & TypeFlags.Object) !== 0;

const fileOf = (symbol: ts.Symbol | undefined): string => symbol?.declarations?.[0]?.getSourceFile().fileName ?? '';
const isNamed = (type: ts.Type): boolean =>
  type.symbol !== undefined && (type.symbol.flags & (SymbolFlags.Interface | SymbolFlags.Class)) !== 0;
const isReference = (type: ts.Type): type is ts.TypeReference =>
  type.flags & TypeFlags.Object ? ((type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference) !== 0 : false;
const isOurs = (type: ts.Type): boolean => OURS.test(fileOf(type.symbol));

/** The name that users know a type by, with its package: `zookeeper-client-ts RetryPolicy`. */
function nameOf(type: ts.Type): string | undefined {
  const symbol = type.aliasSymbol ?? type.symbol;
  const [, package_] = OURS.exec(fileOf(symbol)) ?? [];
  // Many type parameters have the same name, so their places name them.
  if (type.isTypeParameter()) return undefined;
  if (package_ === undefined || !(symbol.flags & SymbolFlags.Type) || symbol.name.startsWith('__')) return undefined;
  return `${package_} ${symbol.name}`;
}

const isOpaque = (type: ts.Type): boolean => type.getProperties().some((member) => !isPublic(member));

function isPublic(member: ts.Symbol): boolean {
  const [declaration] = member.declarations ?? [];
  if (member.name.startsWith('#')) return false;
  return declaration === undefined || !(ts.getCombinedModifierFlags(declaration) & ModifierFlags.Private);
}

function isOptional(symbol: ts.Symbol): boolean {
  const declaration = symbol.valueDeclaration;
  if (declaration && ts.isParameter(declaration)) {
    return declaration.questionToken !== undefined || declaration.initializer !== undefined;
  }
  return (symbol.flags & SymbolFlags.Optional) !== 0;
}

function isReadonly(symbol: ts.Symbol): boolean {
  const declarations = symbol.declarations ?? [];
  if (declarations.some(ts.isGetAccessor)) return !declarations.some(ts.isSetAccessor);
  return declarations.some((declaration) => ts.getCombinedModifierFlags(declaration) & ModifierFlags.Readonly);
}

/** Symbols of `unique symbol` keys have a number in their name. */
const memberName = (member: ts.Symbol): string => member.name.replace(/^__@(\w+)@\d+$/, '[$1]');

const parametersOf = (symbol: ts.Symbol): readonly ts.TypeParameterDeclaration[] => {
  const [declaration] = symbol.declarations ?? [];
  const hasParameters =
    declaration &&
    (ts.isClassDeclaration(declaration) ||
      ts.isInterfaceDeclaration(declaration) ||
      ts.isTypeAliasDeclaration(declaration));
  return hasParameters ? (declaration.typeParameters ?? []) : [];
};
