package dev.muster.state.model;

import dev.muster.state.storage.ElementType;

/** PyTorch's names for the types of elements. */
final class TorchTypes {
  private TorchTypes() {}

  /** Returns the type that a pickled {@code torch.dtype} or class of a storage stands for. */
  static ElementType of(Object pickled) throws UnexportableException {
    var name = pickled instanceof Pickle.Node node ? node.type.replaceFirst(".*\\.", "") : "";
    return switch (name) {
      case "bool", "BoolStorage" -> ElementType.BOOL;
      case "uint8", "ByteStorage" -> ElementType.U8;
      case "int8", "CharStorage" -> ElementType.I8;
      case "int16", "ShortStorage" -> ElementType.I16;
      case "int32", "IntStorage" -> ElementType.I32;
      case "int64", "LongStorage" -> ElementType.I64;
      case "uint16" -> ElementType.U16;
      case "uint32" -> ElementType.U32;
      case "uint64" -> ElementType.U64;
      case "float8_e5m2" -> ElementType.F8_E5M2;
      case "float8_e4m3fn" -> ElementType.F8_E4M3;
      case "float8_e8m0fnu" -> ElementType.F8_E8M0;
      case "float8_e4m3fnuz" -> ElementType.F8_E4M3FNUZ;
      case "float8_e5m2fnuz" -> ElementType.F8_E5M2FNUZ;
      case "float16", "HalfStorage" -> ElementType.F16;
      case "bfloat16", "BFloat16Storage" -> ElementType.BF16;
      case "float32", "FloatStorage" -> ElementType.F32;
      case "float64", "DoubleStorage" -> ElementType.F64;
      case "complex64", "ComplexFloatStorage" -> ElementType.C64;
      default -> throw new UnexportableException("safetensors has no type for its " + name);
    };
  }
}
