/** Reads the published types, and lists every function, constructor and method that takes an object with options. */
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

export interface PublicCall {
  /** The exported name. */
  readonly owner: string;
  readonly kind: 'function' | 'constructor' | 'static' | 'method';
  readonly method: string;
  /** The names of the parameters before the options. */
  readonly parameters: readonly string[];
  /** Of all options. */
  readonly names: readonly string[];
  readonly required: readonly string[];
  readonly flags: readonly string[];
  readonly numbers: readonly string[];
}

/** @param entries built files, from the root of the repository and without their ending */
export function publicCalls(entries: readonly string[]): (PublicCall & { readonly entry: string })[] {
  const fileOf = (entry: string) => fileURLToPath(new URL(`../../../${entry}.d.ts`, import.meta.url));
  const options = { module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: [], strict: true };
  const program = ts.createProgram(entries.map(fileOf), options);
  const checker = program.getTypeChecker();
  const typeOf = (symbol: ts.Symbol): ts.Type => {
    const type = checker.getTypeOfSymbol(symbol);
    const declaration = symbol.valueDeclaration;
    if (declaration === undefined || !ts.isParameter(declaration) || !declaration.dotDotDotToken)
      return type.getNonNullableType();
    // Generic recipes take `...[options]`, which is required or not depending on their type argument.
    const first = checker.getApparentType(type).getProperty('0');
    return first === undefined ? type : checker.getApparentType(typeOf(first));
  };
  const partsOf = (type: ts.Type) => (type.isUnion() ? type.types : [type]);
  const isOptional = ({ flags }: ts.Symbol) => (flags & ts.SymbolFlags.Optional) !== 0;
  const isOurs = ({ declarations: [declaration] = [] }: ts.Symbol) =>
    declaration !== undefined &&
    !declaration.getSourceFile().fileName.includes('node_modules') &&
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) === 0;

  const isOptions = (parameter: ts.Symbol): boolean => {
    const type = typeOf(parameter);
    const properties = type.getProperties();
    if (properties.length === 0 || !properties.every(isOurs)) return false;
    return (
      /^(options|__\d)$/.test(parameter.name) ||
      /Options(<.*)?$/.test(checker.typeToString(type)) ||
      properties.every(isOptional)
    );
  };

  /** Of overloads, the last one with options. */
  const callsOf = (
    signatures: readonly ts.Signature[],
    call: Pick<PublicCall, 'owner' | 'kind' | 'method'>,
  ): PublicCall[] =>
    signatures
      .flatMap(({ parameters }) => {
        const last = parameters.at(-1);
        if (last === undefined || !isOptions(last)) return [];
        const names = (test: (option: ts.Symbol) => boolean) =>
          typeOf(last)
            .getProperties()
            // No program has the symbols of our own options.
            .filter((option) => !option.name.startsWith('__@') && test(option))
            .map(({ name }) => name);
        const takes = (kind: ts.TypeFlags) => (option: ts.Symbol) =>
          partsOf(typeOf(option)).some(({ flags }) => flags & kind);
        return {
          ...call,
          parameters: parameters.slice(0, -1).map(({ name }) => name),
          names: names(() => true),
          required: names((option) => !isOptional(option)),
          flags: names(takes(ts.TypeFlags.BooleanLike)),
          numbers: names((option) => takes(ts.TypeFlags.NumberLike)(option) && !takes(ts.TypeFlags.String)(option)),
        };
      })
      .slice(-1);

  const callsOfExport = (exported: ts.Symbol): PublicCall[] => {
    const owner = exported.name;
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const members = (type: ts.Type, kind: 'static' | 'method') =>
      type
        .getProperties()
        .filter(isOurs)
        .flatMap((member) => callsOf(typeOf(member).getCallSignatures(), { owner, kind, method: member.name }));
    return [
      ...callsOf(typeOf(symbol).getCallSignatures(), { owner, kind: 'function', method: '' }),
      ...callsOf(typeOf(symbol).getConstructSignatures(), { owner, kind: 'constructor', method: '' }),
      ...members(typeOf(symbol), 'static'),
      ...members(checker.getDeclaredTypeOfSymbol(symbol), 'method'),
    ];
  };

  return entries.flatMap((entry) => {
    const source = program.getSourceFile(fileOf(entry));
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${entry} has not been built`);
    return checker
      .getExportsOfModule(module)
      .flatMap(callsOfExport)
      .map((call) => ({ ...call, entry }));
  });
}
