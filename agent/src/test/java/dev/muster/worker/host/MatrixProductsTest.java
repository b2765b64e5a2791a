package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class MatrixProductsTest {
  private final MatrixProducts products = new MatrixProducts();

  @Test
  void givenASoundHost_whenTried_thenAllProductsAreRight() {
    var outcome = products.run();
    assertThat(outcome.right()).isTrue();
    assertThat(outcome.ns()).isPositive();
  }

  @Test
  void givenAProduct_whenAnyNumberOfItIsWrong_thenThatIsSeen() {
    products.multiply();
    assertThat(products.isRight()).isTrue();
    for (int at : new int[] {0, 159, 160, 12_345, 25_599}) {
      products.multiply();
      products.spoil(at);
      assertThat(products.isRight()).as("at=%d", at).isFalse();
    }
  }
}
